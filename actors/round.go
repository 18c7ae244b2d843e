package actors

import "github.com/rocemu/rocemu/clock"

// The package documentation introduces rounds. They are safe because hubs receive
// frames only from the other devices, and vice versa. Once one side has run up to
// T, every frame that reaches the other side before T+W has been sent, so that
// side may run up to T+W. The first side may then run up to T+2W, and so on. No
// actor is ever more than W ahead of a neighbour.

// rounds holds the state that the engine needs only for rounds.
type rounds struct {
	partition
	reverse   bool // direction of the current visit; see visitOrder
	actorsRun int  // calls of Advance in the previous visit; see countActorsRun
}

// An interval is the span of virtual time [start, end).
type interval struct{ start, end clock.Time }

// A visit gives the intervals that actors execute in one pass over the fabric.
type visit struct {
	hubs   interval
	others interval // for satellites and transit devices; one window ahead of hubs
}

// minRound is the smallest Stride that enables rounds.
const minRound = 4

// prepareRounds partitions the fabric on first use, and reports whether it can
// run in rounds.
func (e *Engine) prepareRounds() bool {
	if e.rounds != nil {
		return true
	}
	p, ok := partitionFabric(e.cfg.Cables, e.Hosts)
	if !ok {
		return false
	}
	e.rounds = &rounds{partition: p, actorsRun: len(e.local)}
	for i := range e.workers {
		e.workers[i].mailboxes = make([]mailbox, len(p.units)+len(p.transit))
	}
	return true
}

// chooseRoundLength returns the number of windows to run from s.Next without
// passing limit. The last may be a partial one. More than one make a round.
func (e *Engine) chooseRoundLength(s *Summary, limit clock.Time) int {
	if e.Stride < minRound || limit <= s.Next || s.isIdle() {
		return 1
	}
	n := int64(e.Stride)
	if !e.isSlot() { // end on a multiple of Stride
		n -= int64(e.windows % uint64(e.Stride))
	}
	if n = min(n, int64((limit.Sub(s.Next)-1)/e.cfg.Window)+1); n == 1 {
		return 1
	}
	if !e.prepareRounds() {
		e.Stride = 0
		return 1
	}
	return int(n)
}

// runRound executes [start, end) as a round. It stops early if the work runs out.
func (e *Engine) runRound(start, end clock.Time) {
	w := e.cfg.Window
	e.exclusive = true
	// The first visit only gives the other devices their lead over the hubs.
	e.runVisit(visit{hubs: interval{start, start}, others: interval{start, min(start.Add(w), end)}})
	for t := start; t < end; t = t.Add(2 * w) {
		if t > start && e.shouldEndRound() {
			end = min(end, t.Add(w)) // let the hubs catch up
		}
		v := visit{
			hubs:   interval{t, min(t.Add(2*w), end)},
			others: interval{min(t.Add(w), end), min(t.Add(3*w), end)},
		}
		e.runVisit(v)
	}
	e.drainAllMailboxes()
	e.now = end
	e.windows += uint64((end.Sub(start) + w - 1) / w)
}

// shouldEndRound reports whether to end the round early. A round can neither skip
// idle time nor end the run.
//
// Checking once per visit is often enough: the round then stops less than four
// windows after the last work, which is within [Config.Settle].
func (e *Engine) shouldEndRound() bool {
	e.countActorsRun()
	if e.rounds.actorsRun == 0 {
		return true
	}
	if !e.nothingPending() {
		return false
	}
	e.drainAllMailboxes() // expensive, so done only to confirm
	return e.nothingPending()
}

// countActorsRun moves the workers' counts to e.rounds.actorsRun.
func (e *Engine) countActorsRun() {
	e.rounds.actorsRun = 0
	for i := range e.workers {
		e.rounds.actorsRun += e.workers[i].actorsRun
		e.workers[i].actorsRun = 0
	}
}

// nothingPending reports whether the fabric may be idle or has no event left at
// all. It does not see frames that are still in mailboxes.
func (e *Engine) nothingPending() bool {
	noWork, noEvents, outstanding := true, true, int64(0)
	for _, d := range e.local {
		outstanding += e.status[d].Outstanding
		noWork = noWork && e.nextWork[d] == clock.Never
		noEvents = noEvents && e.nextEvent[d] == clock.Never
		if !noWork && !noEvents {
			return false
		}
	}
	return noEvents || outstanding == 0 || e.isSlot() // a slot's count is only part of the sum
}

// runVisit runs a visit, in parallel if the previous visit was busy enough.
func (e *Engine) runVisit(v visit) {
	r, w := e.rounds, &e.workers[0]
	r.reverse = !r.reverse
	if r.actorsRun >= 2*minParallel && e.enlistWorkers() {
		e.pool.runVisit(v)
		e.balanceChunks()
		return
	}
	n := len(r.units)
	for k := range n {
		i := visitOrder(k, n, r.reverse)
		e.runHub(w, i, v.hubs)
		if k+1 < n {
			e.prefetchUpcoming(r.units[visitOrder(k+1, n, r.reverse)].hub, v.hubs.end)
		}
		e.runSatellites(w, r.units[i].satellites, v.others)
		e.publishWithinUnit(w, i)
	}
	e.publishSent(w)
	e.runTransit(v.others)
}

// runTransit runs the transit devices on one worker.
func (e *Engine) runTransit(span interval) {
	r, w, n := e.rounds, &e.workers[0], len(e.rounds.transit)
	for k := range n {
		if k+1 < n {
			e.prefetchUpcoming(r.transit[visitOrder(k+1, n, r.reverse)], span.end)
		}
		e.runDevice(w, r.transit[visitOrder(k, n, r.reverse)], span)
	}
	e.publishSent(w)
}

// visitOrder returns the i-th of n indices to process. Every second visit runs in
// reverse, so that it starts with the actors that are still cached. A fixed order
// would always miss in an LRU cache smaller than the fabric.
func visitOrder(i, n int, reverse bool) int {
	if reverse {
		return n - 1 - i
	}
	return i
}

// runHub runs the hub of a unit and publishes its frames to its satellites, which
// can then run independently of each other.
func (e *Engine) runHub(w *worker, unit int, span interval) {
	e.runDevice(w, e.rounds.units[unit].hub, span)
	e.publishWithinUnit(w, unit)
}

// runDevice runs a hub or a transit device if it has events in span.
func (e *Engine) runDevice(w *worker, d int32, span interval) {
	e.drainMailboxes(d)
	if e.nextEvent[d] >= span.end {
		return
	}
	e.prefetchInputs(d)
	w.actorsRun++
	e.advanceActor(w, d, span.end, span.start.Add(e.cfg.Window))
}

// runSatellites runs the satellites that have events in span. It selects them
// first, so that idle ones are not prefetched.
func (e *Engine) runSatellites(w *worker, satellites []int32, span interval) {
	w.active = w.active[:0]
	for _, d := range satellites {
		if e.nextEvent[d] < span.end {
			w.active = append(w.active, d)
		}
	}
	w.actorsRun += len(w.active)
	e.advanceActors(w, w.active, span.end, span.start.Add(e.cfg.Window))
}

// publishWithinUnit publishes the frames sent to members of the given unit. The
// other channels stay in w.dirty. They lead to transit devices or to other
// processes, never to another unit, so later calls skip them.
func (e *Engine) publishWithinUnit(w *worker, unit int) {
	kept := w.deferred
	for _, c := range w.dirty[kept:] {
		if e.rounds.group[c.dst] == int32(unit) {
			e.publishChannel(c)
		} else {
			w.dirty[kept] = c
			kept++
		}
	}
	w.dirty, w.deferred = w.dirty[:kept], kept
}
