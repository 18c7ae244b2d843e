package cc

import (
	"fmt"
	"slices"

	"github.com/rocemu/rocemu/clock"
)

// Scope is the granularity at which CNPs are rate-limited
// (docs/spec/transport.md §5.1).
type Scope uint8

// The scopes.
const (
	PerQP Scope = iota
	PerPort
	PerDstIP  // per destination address of the CNP
	PerIPPair // per combination of local and remote address
)

// ParseScope parses "qp", "port", "dst-ip" or "ip-pair".
func ParseScope(s string) (Scope, error) {
	for i, n := range [...]string{"qp", "port", "dst-ip", "ip-pair"} {
		if s == n {
			return Scope(i), nil
		}
	}
	return 0, fmt.Errorf("cc: CNP scope %q: allowed qp, port, dst-ip, ip-pair", s)
}

// NP is the notification point of an RNIC. It decides which CE-marked packets
// trigger a CNP. It must not be copied after first use.
type NP struct {
	Scope    Scope
	Interval clock.Duration // minimum time between CNPs within one scope
	last     []lastCNP      // sorted by key
	inline   [1]lastCNP     // initial storage of last
}

// lastCNP holds the time of the latest CNP within one scope, or -1.
type lastCNP struct {
	key uint64
	at  clock.Time
}

func (n *NP) scopeKey(qpn, own, peer uint32) uint64 {
	switch n.Scope {
	case PerPort:
		return 0
	case PerDstIP:
		return uint64(peer)
	case PerIPPair:
		return uint64(own)<<32 | uint64(peer)
	}
	return uint64(qpn)
}

// Mark reports whether a CE-marked packet from RNIC peer to QP qpn of RNIC own
// triggers a CNP.
func (n *NP) Mark(now clock.Time, qpn, own, peer uint32) bool {
	l := n.entryFor(n.scopeKey(qpn, own, peer))
	if l.at >= 0 && now.Sub(l.at) < n.Interval {
		return false
	}
	l.at = now
	return true
}

// entryFor returns the entry for key k, creating it on first use.
func (n *NP) entryFor(k uint64) *lastCNP {
	lo, hi := 0, len(n.last)
	if hi > 1 && k >= n.last[0].key {
		// Keys are distinct, which bounds the position. Often they are consecutive.
		if i := k - n.last[0].key; i < uint64(hi) {
			if hi = int(i); n.last[i].key == k {
				return &n.last[i]
			}
		}
	}
	for lo < hi {
		if m := int(uint(lo+hi) / 2); n.last[m].key < k {
			lo = m + 1
		} else {
			hi = m
		}
	}
	if n.last == nil {
		n.last = n.inline[:0]
	}
	if lo == len(n.last) || n.last[lo].key != k {
		n.last = slices.Insert(n.last, lo, lastCNP{k, -1})
	}
	return &n.last[lo]
}
