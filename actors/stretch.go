package actors

import (
	"context"
	"fmt"
	"slices"

	"github.com/rocemu/rocemu/clock"
)

// This file runs one slot of a cluster, in three nested loops:
//
//	stretch  all slots, from one meeting to the next       runStretch
//	step     one island, from one exchange to the next     runSteps
//	window   one slot                                      runWindows
//
// docs/adr/0016-steps-and-islands.md defines the rules S1 to S6 and proves them.

// A Placement identifies the slot of a divided fabric that an engine runs.
type Placement struct {
	Division
	Owner []int32 // slot index by device
	Slot  int32
	// IslandCarrier connects the slots of this slot's island. It is required if
	// there are several islands and this one has several slots.
	IslandCarrier Carrier
}

// Exchanges counts the completed calls of each [Carrier].
type Exchanges struct {
	Meetings uint64 `json:"meetings"`         // of all slots
	Island   uint64 `json:"island,omitempty"` // within the island, between meetings
}

// Exchanges returns the number of exchanges since the start of the run.
func (e *Engine) Exchanges() Exchanges { return e.exchanges }

// JoinIslands allows frames on any cable from time t on. Every slot must call it
// before it starts the window that contains t.
func (e *Engine) JoinIslands(t clock.Time) { e.Placement.JoinAt = min(e.Placement.JoinAt, t) }

// StretchEnd returns the latest end of the current stretch. It is valid from Observe on.
func (e *Engine) StretchEnd() clock.Time { return e.stretchEnd }

// ShortenStretch lets [Gate.Await] admit only the time before end.
func (e *Engine) ShortenStretch(end clock.Time) { e.stretchEnd = min(e.stretchEnd, end) }

// isSlot reports whether the engine is part of a cluster.
func (e *Engine) isSlot() bool { return e.Carrier != nil || e.Gate != nil }

// chooseStretchEnd returns the end of the stretch that starts at s.Next and may
// not pass limit (S1). It uses only values that all slots share.
func (e *Engine) chooseStretchEnd(s *Summary, limit clock.Time) clock.Time {
	p, start := &e.Placement, s.Next
	end := start.Add(p.Step)
	if p.IsApartAt(start) {
		end = min(start.Add(p.Stretch), p.JoinAt)
	}
	if e.cfg.Live { // IdleAt needs the time of each fault
		end = min(end, s.NextFault)
	}
	if s.Programs || s.NextWork == clock.Never {
		end = start
	}
	return min(max(end, start.Add(e.cfg.Window)), e.clampToHold(limit))
}

// runStretch executes [start, end), or less if the work runs out. It returns after
// a meeting at which all slots have executed exactly the events before e.now.
//
// No batch may depend on an end that the stretch does not reach: if the run then
// goes idle, a replay is granted only the time that was used.
func (e *Engine) runStretch(ctx context.Context, start, end clock.Time) error {
	windowsBefore, firstEnd := e.windows, start.Add(e.cfg.Window)
	step := max(e.Placement.Step, e.cfg.Window)
	island, carrier := Island{Step: step}, Carrier(nil)
	switch p := &e.Placement; {
	case end > firstEnd && p.IsApartAt(start):
		island, carrier = p.Islands[p.IslandOf(p.Slot)], p.IslandCarrier
	case e.stretchEnd <= firstEnd && e.Outside != nil:
		if err := e.Outside.Advance(start, end); err != nil {
			return err
		}
	}
	for start < end { // repeats at most once, for the slots that have to catch up (S5)
		err := e.runSteps(ctx, island, carrier, interval{start, end}, max(firstEnd, e.aliveUntil(&e.merged)))
		if err == nil {
			err = e.meetSlots(ctx, start.Add(step))
		}
		if err != nil {
			return err
		}
		start, end = e.merged.Next, e.merged.Reached
	}
	e.merged.Windows = max(e.merged.Windows, windowsBefore+1)
	e.now, e.windows, e.hasMet = end, e.merged.Windows, true
	if e.Collect != nil {
		e.Collect(e.now - 1)
	}
	return nil
}

// runSteps advances an island through span (S2). Without a carrier, span must fit
// into one step, whose frames are left to the meeting. All slots of the island know
// that the run lasts until alive.
func (e *Engine) runSteps(ctx context.Context, island Island, carrier Carrier, span interval, alive clock.Time) error {
	for start, end := span.start, span.end; start < min(end, alive); {
		stepEnd := start.Add(island.Step)
		if err := e.runWindows(island, min(stepEnd, end), alive); err != nil || carrier == nil {
			return err
		}
		s, err := e.exchangeFrames(ctx, carrier, &e.exchanges.Island, stepEnd, e.localSummary())
		if err != nil {
			return err
		}
		start, alive = s.Next, max(alive, e.aliveUntil(&s))
	}
	return nil
}

// runWindows advances this slot towards end, as far as the run is known to last (S3).
func (e *Engine) runWindows(island Island, end, alive clock.Time) error {
	for e.now < end {
		s := e.localSummary()
		if alive = max(alive, e.aliveUntil(&s)); s.Next >= min(end, alive) {
			break
		}
		limit := end
		if s.NextWork == clock.Never {
			limit = min(limit, alive)
		}
		if e.Collect != nil {
			limit = min(limit, e.Collect(s.Next))
		}
		e.runWindowOrRound(s.Next, limit, e.chooseRoundLength(&s, limit))
		if err := e.checkCut(island, end); err != nil {
			return err
		}
	}
	e.now = max(e.now, min(end, alive))
	return nil
}

// aliveUntil returns the time before which s proves that the run does not go idle
// (S4). s may summarise any set of slots.
func (e *Engine) aliveUntil(s *Summary) clock.Time {
	alive := max(s.Reached, s.LastWork.Add(e.cfg.Settle))
	if s.NextWork != clock.Never {
		alive = max(alive, s.Next.Add(e.cfg.Window))
	}
	return alive
}

// checkCut returns an error if a frame for another slot leaves the island or arrives
// before the step ends. An island without slots stands for the whole fabric.
func (e *Engine) checkCut(island Island, stepEnd clock.Time) error {
	for _, c := range e.remote {
		if c.firstArrival < stepEnd || island.Slots != nil && !slices.Contains(island.Slots, e.Placement.Owner[c.dst]) {
			return fmt.Errorf("actors: %s:%d sent a frame to %s, whose slot expects none at %v: report this bug, and use one process meanwhile",
				e.cfg.Names[c.src], c.srcPort, e.cfg.Names[c.dst], c.firstArrival)
		}
	}
	return nil
}

// meetSlots sets e.merged to the summary of the whole fabric, and exchanges frames
// with all other slots, if there are any. None of the frames arrives before end.
func (e *Engine) meetSlots(ctx context.Context, end clock.Time) (err error) {
	s := e.localSummary()
	if e.Outside != nil {
		s = e.Outside.Summarise(s)
	}
	if e.Carrier != nil {
		s, err = e.exchangeFrames(ctx, e.Carrier, &e.exchanges.Meetings, end, s)
	}
	e.merged = s
	return err
}

// exchangeFrames performs exchange number *count of a carrier (W4, W5). Meanwhile
// the clock shows end, which all participants share and no frame precedes.
func (e *Engine) exchangeFrames(ctx context.Context, c Carrier, count *uint64, end clock.Time, mine Summary) (Summary, error) {
	if e.Gate != nil { // every slot learns of a stop from its own gate
		mine.Stop = clock.Never
	}
	now := e.now
	e.now = end
	merged, err := c.Exchange(ctx, e, *count, mine)
	e.now, e.remote = now, e.remote[:0]
	*count++
	return merged, err
}
