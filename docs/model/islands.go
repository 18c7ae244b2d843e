//go:build ignore

// Islands model-checks stretches, steps, the common end and the idling of live
// runs (rules S1 to S6). It visits every state of a small world: slots 0 and 1 form
// an island, slot 2 is another, and a live fault makes slot 1 send to slot 2. The
// slots lag behind the ledger, and one of them may crash and replay from the start.
//
//	go run docs/model/islands.go             # the rules hold
//	go run docs/model/islands.go -break end  # must report a violation
//
// A window has length 1, and every slot has a periodic event at all times. The
// program verifies that no frame or fault lies in a slot's past, that replayed
// batches equal the originals, and that every execution ends with the events and at
// the time of a sequential run.
package main

import (
	"flag"
	"fmt"
	"hash/maphash"
	"math/bits"
	"os"
)

const (
	slots   = 3
	latency = 3 // of every cable, and so the length of a step
	settle  = 2
	stretch = 7
	horizon = 24 // no grant goes further
	never   = 32
)

var broken = flag.String("break", "", "inject a bug: step, end, catchup, join, command, fit, idle, regrant")

// times is a set of instants.
type times uint32

func (s times) first() uint8     { return uint8(bits.TrailingZeros32(uint32(s))) }
func (s times) has(t uint8) bool { return s>>t&1 != 0 }

// A ledger is the replicated state after some entry.
type ledger struct {
	grant, fault uint8
	idledAt      times
	idle         bool
}

type summary struct {
	next, reached, lastWork uint8
	hasWork                 bool
}

// aliveUntil is S4.
func (s summary) aliveUntil() uint8 {
	alive := max(s.reached, s.lastWork+settle)
	if s.hasWork || *broken == "end" {
		alive = max(alive, s.next+1)
	}
	return alive
}

type batch struct {
	summary
	isSent bool
	frames [slots]times
}

// The phases of a slot. The first two also index its carriers.
const (
	inMeeting = iota
	inExchange
	atGate
	ended
)

type slot struct {
	phase, applied     uint8
	now, lastWork      uint8
	end, alive, fault  uint8
	step               uint8
	apart              bool
	posts, frames, did times // work that sends a frame, arrivals, and executed work
	count              [2]uint8
	merged             summary
}

type world struct {
	live, crashed bool
	workload      [slots]times
	entries       uint8
	log           [12]ledger
	slots         [slots]slot
	sent          [2][slots][16]batch
}

func main() {
	flag.Parse()
	states := 0
	for _, workload := range [][slots]times{{1, 0, 1 << 9}, {1 | 1<<6, 1<<2 | 1<<5, 1}, {1, 0, 1}} {
		for _, live := range []bool{false, true} {
			w := world{live: live, workload: workload}
			w.log[0].fault = never
			for i := range slots {
				w.startSlot(i)
			}
			seen := map[uint64]bool{}
			explore(&w, maphash.MakeSeed(), seen)
			states += len(seen)
		}
	}
	fmt.Printf("%d states, no violation\n", states)
}

func fail(format string, a ...any) {
	fmt.Println("violation:", fmt.Sprintf(format, a...))
	os.Exit(1)
}

// explore visits all states that follow w.
func explore(w *world, seed maphash.Seed, seen map[uint64]bool) {
	key := maphash.Comparable(seed, *w)
	if seen[key] {
		return
	}
	seen[key] = true
	var x world
	try := func(move func() bool) bool {
		if x = *w; !move() {
			return false
		}
		explore(&x, seed, seen)
		return true
	}
	moved := try(func() bool { return x.grantTime(5) })
	moved = try(func() bool { return x.grantTime(horizon) }) || moved
	moved = try(x.markIdle) || moved
	for i := range slots {
		moved = try(func() bool { return x.receiveBatches(i) }) || moved
		for _, applied := range w.usefulEntries(i) {
			moved = try(func() bool { return x.passGate(i, applied) }) || moved
		}
	}
	if !moved { // progress must not depend on a fault or a crash
		w.checkOutcome()
	}
	try(x.addFault)
	try(func() bool { x.startSlot(1); x.crashed = true; return !w.crashed })
}

// usefulEntries returns how much of the log slot i may have applied at its gate.
func (w *world) usefulEntries(i int) (counts []uint8) {
	for n := w.slots[i].applied; n <= w.entries && w.slots[i].phase == atGate; n++ {
		counts = append(counts, n)
	}
	return counts
}

func (w *world) startSlot(i int) {
	w.slots[i] = slot{phase: atGate, applied: w.entries, fault: never, posts: w.workload[i], merged: summary{hasWork: true}}
}

func (w *world) appendEntry(l ledger) bool {
	w.entries++
	w.log[w.entries] = l
	return true
}

func (w *world) grantTime(span uint8) bool {
	l := w.log[w.entries]
	if l.idle || l.grant == horizon || span < horizon && l.grant >= 10 {
		return false
	}
	return w.appendEntry(ledger{grant: min(l.grant+span, horizon), fault: l.fault, idledAt: l.idledAt})
}

func (w *world) addFault() bool {
	l := w.log[w.entries]
	return l.fault == never && l.grant < horizon && w.appendEntry(ledger{grant: l.grant, fault: l.grant, idledAt: l.idledAt})
}

// markIdle lowers the grant to the time at which all slots of a live run wait.
func (w *world) markIdle() bool {
	l := w.log[w.entries]
	for i := range w.slots {
		s := &w.slots[i]
		if !w.live || l.idle || s.phase != atGate || !s.isIdle() || s.fault != l.fault && *broken != "idle" {
			return false
		}
	}
	return w.appendEntry(ledger{grant: w.slots[0].now, fault: l.fault, idle: true, idledAt: l.idledAt | 1<<w.slots[0].now})
}

func (s *slot) isIdle() bool { return !s.merged.hasWork && s.now >= s.merged.lastWork+settle }

// passGate starts a stretch if the first entries of the log allow it (S1, S6).
func (w *world) passGate(i int, applied uint8) bool {
	s, l := &w.slots[i], w.log[applied]
	start, command := s.merged.next, uint8(never)
	if l.fault != s.fault {
		command = l.fault
	}
	if command < s.now {
		fail("slot %d learns at %d of a fault at %d", i, s.now, command)
	}
	if s.isIdle() && (!w.live || command == never) {
		s.phase = ended
		return !w.live // a live run waits instead
	}
	s.applied, s.apart, s.step, s.end = applied, s.fault == never || *broken == "join", latency, start+latency
	if s.apart {
		s.end = start + stretch
	}
	if i == 2 {
		s.step = stretch
	}
	switch *broken {
	case "step":
		s.step++
	case "fit":
		s.end = min(s.end, l.grant)
	}
	if *broken != "regrant" {
		s.end = min(s.end, (l.idledAt >> start << start).first())
	}
	if *broken != "command" {
		s.end = min(s.end, command)
	}
	if s.end <= start+1 || !s.merged.hasWork {
		s.end, s.apart = start+1, false
	}
	if s.end > l.grant {
		return false
	}
	if command < s.end {
		if s.fault = command; i == 1 {
			s.posts |= 3 << command // one frame in the fault's window and one after it
		}
	}
	s.alive = max(start+1, s.merged.aliveUntil())
	w.runStep(i, start)
	return true
}

func (s *slot) summarise(b *batch) summary {
	return summary{s.now, s.now, s.lastWork, s.posts|s.frames|b.frames[0]|b.frames[1]|b.frames[2] != 0}
}

// receiverOf returns the slot to which work of slot i sends a frame at time t.
func receiverOf(i int, t, fault uint8) int {
	if i == 2 || i == 1 && t >= fault {
		return 2
	}
	return 1 - i
}

// runStep executes a step (S2, S3) and sends its batch.
func (w *world) runStep(i int, start uint8) {
	s := &w.slots[i]
	b := batch{}
	for ; s.now < min(start+s.step, s.end, max(s.alive, s.summarise(&b).aliveUntil())); s.now++ {
		if to := receiverOf(i, s.now, s.fault); s.posts.has(s.now) && to != i {
			if b.frames[to] |= 1 << (s.now + latency); s.apart && to == 2 {
				fail("a frame leaves its island at %d", s.now)
			}
		}
		if bit := times(1) << s.now; (s.posts|s.frames)&bit != 0 {
			s.posts, s.frames, s.did, s.lastWork = s.posts&^bit, s.frames&^bit, s.did|bit, s.now
		}
	}
	if s.phase = inMeeting; s.apart && i < 2 {
		s.phase = inExchange
	}
	w.sendBatch(i, b)
}

func (w *world) sendBatch(i int, b batch) {
	s := &w.slots[i]
	b.summary, b.isSent = s.summarise(&b), true
	old := &w.sent[s.phase][i][s.count[s.phase]]
	if old.isSent && *old != b {
		fail("slot %d replays batch %+v as %+v", i, *old, b)
	}
	*old = b
}

// receiveBatches completes an exchange or a meeting (S5).
func (w *world) receiveBatches(i int) bool {
	s := &w.slots[i]
	if s.phase >= atGate {
		return false
	}
	m, n := summary{next: never}, s.count[s.phase]
	for from := range [...]int{inMeeting: slots, inExchange: 2}[s.phase] {
		b := w.sent[s.phase][from][n]
		if !b.isSent {
			return false
		}
		if s.frames |= b.frames[i]; s.frames.first() < s.now {
			fail("slot %d receives at %d a frame for %d", i, s.now, s.frames.first())
		}
		m = summary{min(m.next, b.next), max(m.reached, b.reached), max(m.lastWork, b.lastWork), m.hasWork || b.hasWork}
	}
	s.count[s.phase]++
	switch s.alive = max(s.alive, m.aliveUntil()); {
	case s.phase == inExchange && m.next < min(s.end, s.alive):
		w.runStep(i, m.next)
	case s.phase == inExchange:
		s.phase = inMeeting
		w.sendBatch(i, batch{})
	case m.next < m.reached && *broken != "catchup":
		s.end = m.reached
		w.runStep(i, m.next)
	default:
		if s.now != m.reached {
			fail("slot %d leaves a meeting at %d with an event at %d", i, m.reached, s.now)
		}
		s.phase, s.merged = atGate, m
	}
	return true
}

// runSequentially returns the work of each slot and the end of the run.
func runSequentially(posts [slots]times, fault uint8) (work [slots]times, end uint8) {
	posts[1] |= 3 << fault
	work = posts
	for t := range uint8(horizon) {
		for i := range slots {
			if to := receiverOf(i, t, fault); posts[i].has(t) && to != i {
				work[to] |= 1 << (t + latency)
			}
			if work[i].has(t) {
				end = t + settle
			}
		}
	}
	return work, end
}

// checkOutcome verifies a state in which nothing has to happen any more.
func (w *world) checkOutcome() {
	l := w.log[w.entries]
	work, end := runSequentially(w.workload, never)
	if w.live || l.fault < end {
		work, end = runSequentially(w.workload, l.fault)
	}
	for i, s := range w.slots {
		if s.did != work[i] || s.now != end || s.phase != ended && (!l.idle || l.grant != end) {
			fail("slot %d stays at %d after work %b; a sequential run ends at %d after %b", i, s.now, s.did, end, work[i])
		}
	}
}
