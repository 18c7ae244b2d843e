package natsbus

import (
	"crypto/tls"
	"fmt"
	"net/url"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// ServerOptions configures an embedded nats-server.
type ServerOptions struct {
	Name     string
	Host     string // defaults to 127.0.0.1
	Port     int    // 0 picks a free port
	StoreDir string // if set, enables JetStream
	// Members and People are the public NKeys with member and user permissions.
	// If both are empty, anyone may connect.
	Members, People []string
	TLS             *tls.Config
	// Cluster, if set, is the name of the NATS cluster to join through Routes.
	Cluster     string
	ClusterPort int
	Routes      []*url.URL
	Log         server.Logger
}

// Server limits; see docs/adr/0004. They are generous to slow consumers,
// because the window protocol already bounds the pending data.
const (
	maxPayload    = 1 << 20
	maxPending    = 512 << 20
	writeDeadline = 30 * time.Second
	pingInterval  = time.Second
	pingsOut      = 3
)

// StartServer runs a nats-server inside this process.
func StartServer(o ServerOptions) (*server.Server, error) { return StartWithOptions(o.Expand(), o.Log) }

// Expand returns the server's own options, with the limits that a cluster needs.
func (o ServerOptions) Expand() *server.Options {
	opts := &server.Options{
		ServerName: o.Name, Host: o.Host, Port: o.Port, NoSigs: true, NoLog: o.Log == nil,
		MaxPayload: maxPayload, MaxPending: maxPending, WriteDeadline: writeDeadline,
		PingInterval: pingInterval * 5, MaxPingsOut: pingsOut,
		TLSConfig: o.TLS, TLS: o.TLS != nil, TLSTimeout: 5,
	}
	if o.Host == "" {
		opts.Host = "127.0.0.1"
	}
	if o.Port == 0 {
		opts.Port = server.RANDOM_PORT
	}
	if o.StoreDir != "" {
		opts.JetStream, opts.StoreDir, opts.SyncAlways = true, o.StoreDir, true
	}
	for _, k := range o.Members {
		opts.Nkeys = append(opts.Nkeys, &server.NkeyUser{Nkey: k, Permissions: allowSubjects(MemberPublish, MemberSubscribe)})
	}
	for _, k := range o.People {
		opts.Nkeys = append(opts.Nkeys, &server.NkeyUser{Nkey: k, Permissions: allowSubjects(UserPublish, UserSubscribe)})
	}
	if o.Cluster != "" {
		opts.Cluster = server.ClusterOpts{Name: o.Cluster, Host: opts.Host, Port: o.ClusterPort, TLSConfig: o.TLS, TLSTimeout: 5}
		opts.Routes = o.Routes
	}
	return opts
}

// StartWithOptions is like StartServer, with the server's own options. log may be nil.
func StartWithOptions(opts *server.Options, log server.Logger) (*server.Server, error) {
	s, err := server.NewServer(opts)
	if err != nil {
		return nil, fmt.Errorf("nats-server: %w", err)
	}
	if log != nil {
		s.SetLoggerV2(log, false, false, false)
	} else {
		s.ConfigureLogger() // honours opts.NoLog
	}
	go s.Start()
	if !awaitReady(s, 10*time.Second) {
		s.Shutdown()
		return nil, fmt.Errorf("nats-server: not ready on %s:%d after 10 s", opts.Host, opts.Port)
	}
	return s, nil
}

// awaitReady waits until s accepts connections. It polls first, because
// ReadyForConnections alone would always sleep for 25 ms.
func awaitReady(s *server.Server, limit time.Duration) bool {
	for end := time.Now().Add(limit); s.Addr() == nil && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	return s.ReadyForConnections(limit)
}

// allowSubjects returns permissions for the given subjects only.
func allowSubjects(pub, sub []string) *server.Permissions {
	return &server.Permissions{Publish: &server.SubjectPermission{Allow: pub}, Subscribe: &server.SubjectPermission{Allow: sub}}
}
