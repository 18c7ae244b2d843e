package cc

import "github.com/rocemu/rocemu/clock"

// Saved is a copy of the congestion control of a QP, which can be loaded into another
// QP at a later time. The zero value describes a QP without congestion control.
type Saved struct {
	at    clock.Time
	dcqcn *DCQCN
	swift *Swift
}

// Save copies the state of a QP at now. Both d and s may be nil.
func Save(now clock.Time, d *DCQCN, s *Swift) Saved {
	if d, s = (Saved{now, d, s}).Load(now); d != nil {
		d.runRateTimer(now)
		d.updateAlpha(now)
	}
	return Saved{now, d, s}
}

// Load returns new copies of the state, as if it had been saved at now.
func (s Saved) Load(now clock.Time) (dcqcn *DCQCN, swift *Swift) {
	shift := func(times ...*clock.Time) {
		for _, t := range times {
			if *t > 0 {
				*t = t.Add(now.Sub(s.at))
			}
		}
	}
	if s.dcqcn != nil {
		d := *s.dcqcn
		shift(&d.pacer.Next, &d.lastTimer, &d.periodStart, &d.lastCut)
		dcqcn = &d
	}
	if s.swift != nil {
		w := *s.swift
		shift(&w.lastCut, &w.lastSent)
		swift = &w
	}
	return dcqcn, swift
}

// Throttle returns how far the rate or window is below its maximum, in parts per million.
func (s Saved) Throttle() int64 {
	switch {
	case s.dcqcn != nil:
		return int64((s.dcqcn.lineRate - s.dcqcn.rate) / max(s.dcqcn.lineRate/1e6, 1))
	case s.swift != nil:
		return 1e6 - 1e6*s.swift.cwnd/(s.swift.params.MaxCwnd*cwndOne)
	}
	return 0
}

// Alpha returns DCQCN's estimate of congestion, which determines the depth of the next
// cut, in parts per million. Before the first cut it returns the maximum.
func (s Saved) Alpha() int64 {
	if s.dcqcn == nil {
		return 1e6
	}
	return int64(s.dcqcn.alpha * 1e6 / alphaOne)
}

// CreditBytes lets the rate recover as if the QP had sent the bytes evenly from start to
// end without a CNP.
func (d *DCQCN) CreditBytes(start, end clock.Time, bytes int64) {
	const parts = 8
	for i := range clock.Duration(parts) {
		d.OnSent(start.Add(end.Sub(start)/(2*parts)*(2*i+1)), bytes/parts)
	}
	d.pacer = Pacer{}
}

// HasWindow reports whether s holds a congestion window, which every ACK changes.
func (s Saved) HasWindow() bool { return s.swift != nil }
