package natsbus

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/nats-io/nats.go"
)

// credentials authenticates one connection. It reads the key and the trusted
// authorities again for every reconnect, so that both can be replaced.
type credentials struct {
	seed string
	tls  *tls.Config

	conn atomic.Pointer[nats.Conn] // nil until the first connection
	// verified is set once the server's certificate has been accepted.
	verified atomic.Bool
}

// configure is a [nats.Option].
func (c *credentials) configure(o *nats.Options) error {
	o.IgnoreAuthErrorAbort = true // a new key may be on its way
	if c.tls != nil {
		o.Secure, o.TLSConfig = true, c.tls.Clone()
		o.TLSConfig.VerifyConnection = c.verifyServer
		if c.tls.GetConfigForClient != nil {
			o.RootCAsCB = c.loadAuthorities
		}
	}
	if c.seed == "" {
		return nil
	}
	key, err := loadKey(c.seed)
	o.Nkey, o.SignatureCB = key.Nkey, c.signNonce
	return err
}

func (c *credentials) verifyServer(s tls.ConnectionState) (err error) {
	if c.tls.VerifyConnection != nil {
		err = c.tls.VerifyConnection(s)
	}
	c.verified.Store(err == nil)
	return err
}

func (c *credentials) loadAuthorities() (*x509.CertPool, error) {
	current, err := c.tls.GetConfigForClient(nil)
	if err != nil {
		return nil, err
	}
	return current.RootCAs, nil
}

// loadKey returns options whose Nkey and SignatureCB use the seed in a file.
func loadKey(file string) (key nats.Options, err error) {
	option, err := nats.NkeyOptionFromSeed(file)
	if err != nil {
		return key, fmt.Errorf("key %s: %w", file, err)
	}
	err = option(&key)
	return key, err
}

// signNonce signs with the current seed. nats.go has no callback for the public
// key, but it calls this one with the connection locked, so the key can be
// replaced here for the next attempt.
func (c *credentials) signNonce(nonce []byte) ([]byte, error) {
	key, err := loadKey(c.seed)
	if err != nil {
		return nil, err
	}
	if conn := c.conn.Load(); conn != nil && conn.Opts.Nkey != key.Nkey {
		conn.Opts.Nkey = key.Nkey
		return nil, fmt.Errorf("switching to the new key in %s", c.seed)
	}
	return key.SignatureCB(nonce)
}

// explainRefusal adds the likely causes to the error of a connection attempt.
func (c *credentials) explainRefusal(err error) error {
	// In TLS 1.3 the server checks the client's certificate after the client has
	// finished its handshake. The client may hit the closed connection before it
	// reads the alert.
	op, _ := errors.AsType[*net.OpError](err)
	alerted := op != nil && op.Op == "remote error"
	closed := errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF)
	const causes = "it may be missing, revoked, expired or from another authority; ask the cluster's administrator for a new one"
	switch verified := c.verified.Swap(false); {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return errors.New("the server's certificate is signed by an unknown authority: --tls-ca may be outdated or belong to another cluster; ask the cluster's administrator for the current ca.pem")
	case verified && alerted:
		return fmt.Errorf("the server refused the client certificate (%w): %s", op.Err, causes)
	case verified && closed:
		return errors.New("the server closed the connection after checking the client certificate: " + causes)
	case c.seed != "" && strings.Contains(strings.ToLower(err.Error()), nats.AUTHORIZATION_ERR):
		return fmt.Errorf("the server refused the key %s (%w): it may be revoked or replaced, or the server's users.conf may be outdated", c.seed, err)
	}
	return err
}
