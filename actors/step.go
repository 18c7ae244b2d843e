package actors

import (
	"context"
	"fmt"
	"slices"

	"github.com/rocemu/rocemu/clock"
)

// End is the reason why a run ended.
type End uint8

// The reasons for ending a run.
const (
	Running   End = iota // the run has not ended
	Idle                 // all work is done
	AtUntil              // Config.Until was reached
	AtLimit              // Config.Limit was reached
	Stalled              // requests are outstanding but make no progress
	Cancelled            // Stop was called or the context was cancelled
	Held                 // the time set by HoldAt was reached; the run can continue
)

// Result describes how a run ended.
type Result struct {
	End      End
	At       clock.Time // all events before At were executed
	LastWork clock.Time // time of the last event that was not periodic
	Summary  Summary    // final summary of all processes
}

// Instant returns the time that the run's results describe: its end or, if it
// went idle, its last work. Durations are measured up to this time. Frame
// counters also include the periodic frames sent during [Config.Settle].
func (r Result) Instant() clock.Time {
	if r.End == Idle {
		return r.LastWork
	}
	return r.At
}

// Run calls Step until the run ends or the carrier or gate fails. If there is
// neither, cancelling ctx ends the run as [Cancelled], without an error.
func (e *Engine) Run(ctx context.Context) (Result, error) {
	for {
		r, err := e.Step(ctx)
		if err != nil || r.End != Running {
			return r, err
		}
	}
}

// Step executes one window, round or stretch and returns [Running]. If the run has
// ended or is held, it executes nothing and returns the reason.
func (e *Engine) Step(ctx context.Context) (Result, error) {
	if ctx.Err() != nil && !e.isSlot() {
		e.Stop(e.now)
	}
	s, err := e.agreeOnStep(ctx)
	if err != nil {
		return Result{At: e.now}, err
	}
	start := s.Next
	if e.isHeld(start) {
		return Result{End: Held, At: e.holdAt, LastWork: s.LastWork, Summary: s}, nil
	}
	e.merged = s
	runEnd, reason := e.predictEnd(&s)
	if start >= runEnd {
		return e.endRun(runEnd, reason), nil
	}
	if e.Observe != nil {
		e.Observe(start, e.windows)
	}
	if err := e.executeStep(ctx, start, runEnd); err != nil {
		return Result{At: e.now}, err
	}
	return Result{End: Running}, nil
}

// isHeld reports whether HoldAt forbids a step that begins at start.
func (e *Engine) isHeld(start clock.Time) bool { return e.holdAt > 0 && start >= e.holdAt }

// agreeOnStep returns the summary from which every process derives the same next
// step, once the gate has allowed that step.
func (e *Engine) agreeOnStep(ctx context.Context) (Summary, error) {
	if !e.hasMet {
		if err := e.meetSlots(ctx, e.now); err != nil {
			return Summary{}, err
		}
	}
	e.hasMet = false
	s := e.merged
	if e.Gate == nil {
		return s, nil
	}
	s.Stop = min(s.Stop, e.stopAt)
	return e.awaitGate(ctx, s)
}

// awaitGate blocks until the gate allows the stretch that s implies. The gate may
// reveal a fault or a stop that changes the stretch; awaitGate then amends s and
// tries again.
func (e *Engine) awaitGate(ctx context.Context, s Summary) (Summary, error) {
	for !e.isHeld(s.Next) {
		runEnd, reason := e.predictEnd(&s)
		e.stretchEnd = e.chooseStretchEnd(&s, runEnd)
		e.merged = s // the gate may call Merged or IdleAt
		start := min(s.Next, runEnd)
		fault, err := e.Gate.Await(ctx, e, start, e.stretchEnd)
		switch {
		case err != nil:
			return s, err
		case fault < start:
			s.Next = fault // W0
		case e.stopAt < s.Stop:
			s.Stop = e.stopAt
		case start == runEnd && reason == Stalled && fault < s.NextFault:
			s.NextFault = fault // the fault may yet resolve the stall
		default:
			return s, nil
		}
	}
	return s, nil
}

// clampToHold returns t, or the time set by HoldAt if that is earlier.
func (e *Engine) clampToHold(t clock.Time) clock.Time {
	if e.isHeld(t) {
		return e.holdAt
	}
	return t
}

// endRun moves the clock to the end of the run and returns the result.
func (e *Engine) endRun(at clock.Time, reason End) Result {
	if e.Ending != nil {
		e.Ending(at, e.windows)
	}
	if at == clock.Never { // no event is pending and the run has no limit
		at = e.merged.LastWork
	}
	e.now = max(at, e.now)
	s := e.merged
	s.Reached, s.Windows = 0, 0 // these depend on how time was divided
	return Result{End: reason, At: e.now, LastWork: s.LastWork, Summary: s}
}

// executeStep runs a window, round or stretch from start, without passing limit or Cut.
func (e *Engine) executeStep(ctx context.Context, start, limit clock.Time) error {
	if e.Cut > start {
		limit = min(limit, e.Cut)
	}
	if e.cfg.Stall > 0 && !e.cfg.Live { // a request that is not yet posted may stall
		limit = min(limit, start.Add(e.cfg.Stall))
	}
	limit = e.clampToHold(limit)
	if e.isSlot() {
		if e.Gate == nil {
			e.stretchEnd = e.chooseStretchEnd(&e.merged, limit)
		}
		return e.runStretch(ctx, start, min(e.stretchEnd, limit))
	}
	windows := e.chooseRoundLength(&e.merged, limit)
	if e.Outside != nil && windows == 1 {
		if err := e.Outside.Advance(start, min(start.Add(e.cfg.Window), limit)); err != nil {
			return err
		}
	}
	e.runWindowOrRound(start, limit, windows)
	return nil
}

// runWindowOrRound executes a number of windows from start, without passing limit.
func (e *Engine) runWindowOrRound(start, limit clock.Time, windows int) {
	if end := min(start.Add(clock.Duration(windows)*e.cfg.Window), limit); windows > 1 {
		e.runRound(start, end)
	} else {
		e.runWindow(end)
	}
}

// minParallel is the number of active actors below which a single worker is
// faster than the pool.
const minParallel = 16

// runWindow advances every actor that has an event before end (W2), then
// publishes the frames they sent.
func (e *Engine) runWindow(end clock.Time) {
	e.active = e.active[:0]
	for _, d := range e.local {
		if e.nextEvent[d] < end {
			e.active = append(e.active, d)
		}
	}
	if e.windows&1 != 0 {
		slices.Reverse(e.active) // see visitOrder
	}
	e.exclusive = len(e.active) < minParallel || !e.enlistWorkers()
	if e.exclusive {
		e.advanceActors(&e.workers[0], e.active, end, end)
	} else {
		e.pool.runWindow(end)
	}
	for i := range e.workers {
		e.publishSent(&e.workers[i])
	}
	e.balanceChunks()
	e.now = end
	e.windows++
}

// advanceActors calls advanceActor for each device, prefetching the next ones.
func (e *Engine) advanceActors(w *worker, devices []int32, end, minArrival clock.Time) {
	for i := -prefetchLevels; i < len(devices); i++ {
		if e.prefetchers != nil {
			e.prefetchAfter(devices, i)
		}
		if i >= 0 {
			e.advanceActor(w, devices[i], end, minArrival)
		}
	}
}

// advanceActor runs device d up to end. The frames it sends must not arrive
// before minArrival. It touches only the state of d and w, so different workers
// may call it concurrently.
func (e *Engine) advanceActor(w *worker, d int32, end, minArrival clock.Time) {
	ports, in, out, st := &e.ports[d], &w.inbox, &w.outbox, &e.status[d]
	out.minArrival, out.channels = minArrival, ports.outChannels()
	if len(out.channels) > fewPorts {
		prefetchSenderSides(out.channels)
	}
	in.beginWindow(ports, end)
	e.actors[d].Advance(end, in, out, st)
	if in.next != clock.Never {
		panic(fmt.Sprintf("actors: %s did not take all frames from its inbox", e.cfg.Names[d]))
	}
	if st.Next < end {
		panic(fmt.Sprintf("actors: %s left an event at %v unprocessed in a window that ends at %v", e.cfg.Names[d], st.Next, end))
	}
	arrival, work := in.endWindow(e.exclusive)
	e.nextEvent[d] = min(arrival, st.Next)
	e.nextWork[d] = min(work, st.NextWork)
}

// publishSent publishes the frames sent by the actors that w ran. Frames for
// other processes are left for TakeRemote.
func (e *Engine) publishSent(w *worker) {
	for _, c := range w.dirty {
		if c.remote {
			e.remote = append(e.remote, c)
		} else {
			e.publishChannel(c)
		}
	}
	w.dirty, w.deferred = w.dirty[:0], 0
}

// publishChannel publishes c and schedules its receiver. Neither end of the
// channel may be running.
func (e *Engine) publishChannel(c *channel) {
	arrival, work := c.publishFrames()
	e.ports[c.dst].markPending(int(c.dstPort))
	e.nextEvent[c.dst] = min(e.nextEvent[c.dst], arrival)
	e.nextWork[c.dst] = min(e.nextWork[c.dst], work)
}
