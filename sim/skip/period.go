package skip

import (
	"fmt"

	"github.com/rocemu/rocemu/actors"
	"github.com/rocemu/rocemu/actors/snap"
	"github.com/rocemu/rocemu/clock"
)

// provingPeriods is the number of periods that are simulated before a skip. The
// first yields the steps. The second checks them and completes the digest's terms.
const provingPeriods = 2

// A period describes how the state changes from start + k*length to the next such
// instant, for all k below bound.
type period struct {
	start   clock.Time
	length  clock.Duration
	bound   int64
	limiter int32 // the device that sets the bound
	entries int64 // that the logs gain per period
	devices []deviceSteps

	moving, still []int64 // scratch space for the times of a device
}

// deviceSteps holds the changes of one device per period.
type deviceSteps struct {
	id       int32
	steps    stream                     // for each word and log; nil if nothing changes
	expected uint64                     // hash of the state that the second period must produce
	events   uint64                     // that the digest chain gains
	hashes   [provingPeriods + 1]uint64 // of that chain, after 0, 1 and 2 periods
}

// derivePeriod compares first with the state at now, whose i-th device is second(i).
// It stops as soon as the bound falls below needed.
func derivePeriod(first *state, now clock.Time, needed int64, second func(i int) deviceState) *period {
	p := &period{start: first.at, length: now.Sub(first.at)}
	p.bound = int64((clock.Never / 2).Sub(first.at) / p.length)
	for i := 0; i < len(first.devices) && p.bound >= needed; i++ {
		if bound := p.addDevice(first.devices[i], second(i)); bound < p.bound {
			p.bound, p.limiter = bound, first.devices[i].id
		}
	}
	return p
}

// addDevice derives the steps of a device from two states, and returns its bound.
func (p *period) addDevice(a, b deviceState) (bound int64) {
	if a.shape != b.shape {
		return 0
	}
	d, changes := deviceSteps{id: a.id, expected: a.shape}, string(a.values) != string(b.values)
	// The second time keeps a skip one period short of every timer and fault, so that
	// state which catches up lazily does so under the old settings.
	p.moving, p.still = append(p.moving[:0], int64(p.start), int64(p.start.Add(p.length))), p.still[:0]
	var previous line
	for bound = unbounded; len(a.values) > 0 && bound > 0; {
		tag, x := popLine(&a.values, &b.values).start, popLine(&a.values, &b.values)
		if tag == int64(snap.Hash) {
			d.events, d.hashes[0], d.hashes[1] = uint64(previous.step), uint64(x.start), uint64(x.valueAt(1))
			continue
		}
		d.expected, previous = addToHash(d.expected, x.valueAt(provingPeriods)), x
		if tag < guardTag {
			if d.steps.push(x.step); !p.addWord(tag, x) {
				return 0
			}
			continue
		}
		y := popLine(&a.values, &b.values)
		d.expected = addToHash(d.expected, y.valueAt(provingPeriods))
		if rule := snap.Rule(tag - guardTag); rule != snap.Idle {
			bound = min(bound, boundGuard(rule, x, y))
		} else if x.start != 0 && changes {
			return 0
		}
	}
	if !changes {
		d.steps = nil
	}
	p.devices = append(p.devices, d)
	return min(bound, boundInstants(p.moving, p.still, int64(p.length)))
}

// addWord accounts for a word or log, and reports whether its kind allows its step.
func (p *period) addWord(tag int64, x line) bool {
	switch kind := snap.Kind(tag); {
	case tag == logTag:
		p.entries += x.step
	case !kind.IsTime():
	case x.step == 0:
		p.still = append(p.still, x.start)
	default:
		p.moving = append(p.moving, x.start)
		return x.step == int64(p.length) && kind != snap.Deadline
	}
	return true
}

// confirmSteps reports whether the second period, which has just ended, changed every
// word like the first. If not, it sets p.limiter to a device that differs.
func (p *period) confirmSteps(s *scanner) bool {
	for i := range p.devices {
		d := &p.devices[i]
		now := s.scanDevice(d.id)
		h := now.shape
		for len(now.values) > 0 {
			switch tag, v := now.values.pop(), now.values.pop(); {
			case tag == int64(snap.Hash):
				d.hashes[provingPeriods] = uint64(v)
			case tag >= guardTag:
				h = addToHash(addToHash(h, v), now.values.pop())
			default:
				h = addToHash(h, v)
			}
		}
		if h != d.expected {
			p.limiter = d.id
			return false
		}
	}
	return true
}

func (p *period) timeAfter(k int64) clock.Time { return p.start.Add(clock.Duration(k) * p.length) }

// countUntil returns the number of periods that have ended by t.
func (p *period) countUntil(t clock.Time) int64 { return int64(t.Sub(p.start) / p.length) }

// advanceFabric turns the state after from periods into the state after to periods.
// p must be confirmed and cover all devices, and to must not exceed its bound.
func (p *period) advanceFabric(s *scanner, from, to int64) {
	m := &mover{from: from, to: to, length: p.length}
	for _, m.deviceSteps = range p.devices {
		if m.steps != nil {
			s.visitDevice(m.id, m)
		}
	}
	s.engine.SetClock(p.timeAfter(to), s.engine.Windows())
}

// A mover advances one device. It implements [snap.Visitor].
type mover struct {
	deviceSteps
	from, to int64
	length   clock.Duration
}

func (m *mover) Word(k snap.Kind, v int64) int64 {
	switch k {
	case snap.Incident:
		return v
	case snap.Hash:
		if uint64(v) != actors.ExtrapolateHash(m.hashes, m.events, uint64(m.from)) {
			panic(fmt.Sprintf("skip: device %d has left its period of %v; set run.skip_periods to false and report this bug", m.id, m.length))
		}
		return int64(actors.ExtrapolateHash(m.hashes, m.events, uint64(m.to)))
	}
	return v + (m.to-m.from)*m.steps.pop()
}

func (m *mover) Guard(snap.Rule, int64, int64) {}

func (m *mover) Log(l snap.Log) {
	step := m.steps.pop()
	l.Repeat(int((m.to-m.from)*step), int(step), m.length)
}
