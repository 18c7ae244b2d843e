package actors

import "github.com/rocemu/rocemu/clock"

// A Summary aggregates the [Status] of many actors, and the frames in flight
// between them. Every process derives the next window and the end of the run
// from the same merged summary, so they agree without a coordinator.
type Summary struct {
	Next, NextWork, NextFault clock.Time // minimum over the actors
	LastWork, LastProgress    clock.Time // maximum
	LastEvent                 clock.Time // maximum
	Outstanding               int64      // sum
	Stop                      clock.Time // earliest requested stop, or Never
	Reached                   clock.Time // maximum of [Engine.Now]
	Windows                   uint64     // maximum of [Engine.Windows]
	// Programs is set once a real program has attached to any slot. It can send
	// frames anywhere, so from then on every stretch is one window.
	Programs bool
}

// Merge adds the summary of another process to s.
func (s *Summary) Merge(o Summary) {
	s.Next = min(s.Next, o.Next)
	s.NextWork = min(s.NextWork, o.NextWork)
	s.NextFault = min(s.NextFault, o.NextFault)
	s.LastWork = max(s.LastWork, o.LastWork)
	s.LastProgress = max(s.LastProgress, o.LastProgress)
	s.LastEvent = max(s.LastEvent, o.LastEvent)
	s.Outstanding += o.Outstanding
	s.Stop = min(s.Stop, o.Stop)
	s.Reached = max(s.Reached, o.Reached)
	s.Windows = max(s.Windows, o.Windows)
	s.Programs = s.Programs || o.Programs
}

// isIdle reports whether all requests have completed and no work is pending.
func (s *Summary) isIdle() bool { return s.Outstanding == 0 && s.NextWork == clock.Never }

// anythingDue reports whether work or a fault is pending.
func (s *Summary) anythingDue() bool { return min(s.NextWork, s.NextFault) != clock.Never }

// isStuck reports whether requests are outstanding but no event is pending that
// could complete them.
func (s *Summary) isStuck() bool {
	return s.Outstanding > 0 && s.Next == clock.Never && !s.anythingDue()
}

// localSummary summarises the hosted actors and the frames they have sent to
// other processes (W3).
func (e *Engine) localSummary() Summary {
	// The loops use variables because the fields of a Summary do not stay in registers.
	next, nextWork, nextFault := clock.Never, clock.Never, clock.Never
	for _, d := range e.local {
		next, nextWork = min(next, e.nextEvent[d]), min(nextWork, e.nextWork[d])
	}
	for _, c := range e.remote {
		next, nextWork = min(next, c.firstArrival), min(nextWork, c.firstWork)
	}
	var lastWork, lastProgress, lastEvent clock.Time
	var outstanding int64
	for _, d := range e.local {
		st := &e.status[d]
		if st.NextFault >= e.now { // an actor without faults never resets the time that Wake has set
			nextFault = min(nextFault, st.NextFault)
		}
		lastWork, lastProgress, lastEvent = max(lastWork, st.LastWork), max(lastProgress, st.LastProgress), max(lastEvent, st.LastEvent)
		outstanding += st.Outstanding
	}
	return Summary{
		Next: next, NextWork: nextWork, NextFault: nextFault, LastWork: lastWork, LastProgress: lastProgress, LastEvent: lastEvent,
		Outstanding: outstanding, Stop: e.stopAt, Reached: e.now, Windows: e.windows, Programs: e.merged.Programs,
	}
}

// predictEnd returns when and why the run ends unless an earlier event changes
// the summary.
func (e *Engine) predictEnd(s *Summary) (at clock.Time, reason End) {
	at, reason = e.cfg.Limit, AtLimit
	if e.cfg.Until < at {
		at, reason = e.cfg.Until, AtUntil
	}
	if s.Stop < at {
		at, reason = s.Stop, Cancelled
	}
	if e.cfg.Live && (e.Gate != nil || s.anythingDue()) {
		return at, reason
	}
	if t, r := e.cfg.naturalEnd(s); t < at {
		return t, r
	}
	return at, reason
}

// naturalEnd returns when the run ends as Idle or Stalled, or Never.
func (c *Config) naturalEnd(s *Summary) (clock.Time, End) {
	if s.isIdle() && c.Until == clock.Never {
		return s.LastWork.Add(c.Settle), Idle
	}
	at := clock.Never
	if s.isStuck() { // a fault or an expired timer may have followed the last work
		at = max(s.LastWork, s.LastEvent).Add(c.Settle)
	}
	// A fabric that is paused forever still has pending events, so only the lack
	// of progress reveals the stall.
	if s.Outstanding > 0 && c.Stall > 0 {
		at = min(at, s.LastProgress.Add(c.Stall))
	}
	return at, Stalled
}

// IdleAt returns the time from which a live run has nothing to do: the time at
// which any other run would end as idle or stalled. It returns Never while work
// or a fault is due, and for a run that is not live. The fault activity at
// lastFault counts as work, so that its after-effects play out. IdleAt is for
// use in [Gate.Await].
func (e *Engine) IdleAt(lastFault clock.Time) clock.Time {
	s := e.merged
	if !e.cfg.Live || s.anythingDue() {
		return clock.Never
	}
	s.LastWork = max(s.LastWork, lastFault)
	s.LastProgress = max(s.LastProgress, s.LastWork)
	at, _ := e.cfg.naturalEnd(&s)
	return at
}
