package cc

import (
	"encoding/binary"
	"errors"

	"github.com/rocemu/rocemu/actors/snap"
	"github.com/rocemu/rocemu/clock"
)

var errSnapshot = errors.New("cc: snapshot: truncated or impossible state")

func writeWords(w *snap.Writer, words ...int64) {
	for _, v := range words {
		w.I64(v)
	}
}

func readWords(b []byte, ws ...*int64) ([]byte, error) {
	if len(b) < 8*len(ws) {
		return b, errSnapshot
	}
	for i, w := range ws {
		*w = int64(binary.LittleEndian.Uint64(b[8*i:]))
	}
	return b[8*len(ws):], nil
}

func boolToInt(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// Snapshot writes the state of d, without its parameters.
func (d *DCQCN) Snapshot(w *snap.Writer) {
	writeWords(w, int64(d.rate), int64(d.target), int64(d.alpha))
	if w.Visitor != nil && d.atLineRate && d.target == d.lineRate {
		d.visitRecovered(w)
	} else {
		writeWords(w, d.timerStage, d.byteStage, d.byteCount)
		w.Instants(&d.lastTimer)
		if expiry := d.lastTimer.Add(d.params.TimeReset); w.Visitor != nil {
			w.Instants(&expiry) // no skip passes an instant that stands still
		}
	}
	w.Instants(&d.periodStart, &d.lastCut)
	d.pacer.Snapshot(w)
	w.I64(boolToInt(d.active) | boolToInt(d.marked)<<1)
}

// visitRecovered visits the stages of a reaction point that is back at line rate.
// They have no effect until the next cut, so they need not fit the fabric's period.
// The rate timer is left out, because it catches up by itself.
func (d *DCQCN) visitRecovered(w *snap.Writer) {
	reset := d.params.ByteReset
	before := d.byteStage*reset + d.byteCount
	bytes := before
	if snap.Words(w, snap.Position, &bytes); bytes != before {
		d.byteStage, d.byteCount = bytes/reset, bytes%reset
	}
}

// ReadState restores an initialised d and returns the rest of b.
func (d *DCQCN) ReadState(b []byte) ([]byte, error) {
	var rc, rt, alpha, timer, period, cut, next, carry, rate, fl int64
	b, err := readWords(b, &rc, &rt, &alpha, &d.timerStage, &d.byteStage, &d.byteCount, &timer, &period, &cut, &next, &carry, &rate, &fl)
	if err != nil {
		return b, err
	}
	if rc <= 0 || clock.Rate(rc) > d.lineRate || rt < 0 || clock.Rate(rt) > d.lineRate || alpha < 0 || alpha > 2*alphaOne ||
		d.timerStage < 0 || d.byteStage < 0 || d.byteCount < 0 || timer < 0 || period < 0 || next < 0 || carry < 0 || rate < 0 || fl&^3 != 0 {
		return b, errSnapshot
	}
	d.rate, d.target, d.alpha = clock.Rate(rc), clock.Rate(rt), uint64(alpha)
	d.lastTimer, d.periodStart, d.lastCut = clock.Time(timer), clock.Time(period), clock.Time(cut)
	d.pacer = Pacer{Next: clock.Time(next), carry: carry, rate: clock.Rate(rate)}
	d.active, d.marked, d.atLineRate = fl&1 != 0, fl&2 != 0, d.rate == d.lineRate
	return b, nil
}

// Snapshot writes the state of s, without its parameters.
func (s *Swift) Snapshot(w *snap.Writer) {
	writeWords(w, s.cwnd, int64(s.rtt), int64(s.delay))
	w.Instants(&s.lastCut, &s.lastSent)
	w.Guard(snap.Idle, 1, 0) // no guards describe Swift's timing
}

// ReadState restores an initialised s and returns the rest of b.
func (s *Swift) ReadState(b []byte) ([]byte, error) {
	var cwnd, rtt, delay, cut, sent int64
	b, err := readWords(b, &cwnd, &rtt, &delay, &cut, &sent)
	if err != nil {
		return b, err
	}
	if cwnd < cwndMin || cwnd > s.params.MaxCwnd*cwndOne || rtt < 0 || delay < 0 {
		return b, errSnapshot
	}
	s.cwnd, s.rtt, s.delay = cwnd, clock.Duration(rtt), clock.Duration(delay)
	s.lastCut, s.lastSent = clock.Time(cut), clock.Time(sent)
	return b, nil
}

// Snapshot writes the state of n.
func (n *NP) Snapshot(w *snap.Writer) {
	var used int64
	for _, l := range n.last {
		if l.at >= 0 {
			used++
		}
	}
	w.I64(used)
	for i := range n.last {
		if l := &n.last[i]; l.at >= 0 {
			w.U64(l.key)
			w.Instants(&l.at)
		}
	}
}

// ReadState restores n, and returns the rest of b.
func (n *NP) ReadState(b []byte) ([]byte, error) {
	var count int64
	b, err := readWords(b, &count)
	if err != nil {
		return b, err
	}
	if count < 0 || count > int64(len(b)/16) {
		return b, errSnapshot
	}
	n.last = make([]lastCNP, 0, count)
	prev := uint64(0)
	for i := int64(0); i < count; i++ {
		var k, t int64
		if b, err = readWords(b, &k, &t); err != nil {
			return b, err
		}
		if i > 0 && uint64(k) <= prev || t < 0 {
			return b, errSnapshot
		}
		prev = uint64(k)
		n.last = append(n.last, lastCNP{prev, clock.Time(t)})
	}
	return b, nil
}

// Snapshot writes the state of p.
func (p *Pacer) Snapshot(w *snap.Writer) {
	w.Instants(&p.Next)
	writeWords(w, p.carry, int64(p.rate))
}

// ReadState restores p, and returns the rest of b.
func (p *Pacer) ReadState(b []byte) ([]byte, error) {
	var next, carry, rate int64
	b, err := readWords(b, &next, &carry, &rate)
	if err != nil {
		return b, err
	}
	if next < 0 || carry < 0 || rate < 0 {
		return b, errSnapshot
	}
	*p = Pacer{Next: clock.Time(next), carry: carry, rate: clock.Rate(rate)}
	return b, nil
}
