package skip

import (
	"context"

	"github.com/rocemu/rocemu/actors"
	"github.com/rocemu/rocemu/clock"
	"github.com/rocemu/rocemu/report/result"
	"github.com/rocemu/rocemu/topology/plan"
)

// A Skipper runs an engine and skips the periods that it can prove. The engine must
// host every device and have no Gate or Outside. Taps miss the frames of skipped periods.
type Skipper struct {
	// NextSample, if set, returns the next time whose state an observer must see.
	NextSample func() clock.Time
	// CountWatched returns the number of frames so far that an observer had to see. A
	// period that contains such a frame is not skipped. The default returns 0.
	CountWatched func() uint64
	// Eager makes the Skipper ignore the cost of searching and skip as often as it
	// can, which is useful in tests.
	Eager bool
	// Skipped sums up the skips so far.
	Skipped result.Skipped

	plan    *plan.Plan
	engine  *actors.Engine
	hasRoom func(bytes int64) bool
	scanner scanner
	search  search
	hops    int64      // simulated, as of the latest call of countHops
	hold    clock.Time // see RunTo

	// action, if not nil, runs when exactly the events before due have been executed.
	due    clock.Time
	action func(now clock.Time)
}

// New returns a Skipper for an engine that executes pl. Before it stores the state of the
// whole fabric, it asks hasRoom whether the run can spare that many bytes.
func New(pl *plan.Plan, e *actors.Engine, hasRoom func(bytes int64) bool) *Skipper {
	s := &Skipper{plan: pl, engine: e, hasRoom: hasRoom, scanner: scanner{engine: e}}
	s.CountWatched = func() uint64 { return 0 }
	s.initSearch()
	return s
}

// RunTo runs the engine to the end, or until it is [actors.Held] at hold, which may be
// Never. The caller may change the fabric between calls.
func (s *Skipper) RunTo(ctx context.Context, hold clock.Time) (actors.Result, error) {
	defer s.engine.HoldAt(0)
	defer s.abandonSearch()
	for s.hold = hold; ; {
		stop, acts := hold, s.action != nil && s.due < hold
		if acts {
			stop = s.due
		} else if hold == clock.Never {
			stop = 0
		}
		s.engine.HoldAt(stop)
		res, err := s.engine.Step(ctx)
		switch {
		case err == nil && res.End == actors.Running:
			s.pollWitness()
		case err == nil && res.End == actors.Held && acts:
			action := s.action
			s.action = nil
			s.countHops()
			action(stop)
		default:
			return res, err
		}
	}
}

func (s *Skipper) scheduleAction(at clock.Time, action func(now clock.Time)) {
	s.due, s.action = at, action
}

func (s *Skipper) countHops() { s.hops = int64(s.engine.Totals().Hops - s.Skipped.FrameHops) }

// lastPeriod returns the number of periods of p after which skipping must end. A
// simulated period precedes the end of the run, as it does every timer.
func (s *Skipper) lastPeriod(p *period) int64 {
	run := &s.plan.Run
	end := min(s.hold, clock.Time(run.Limit))
	if run.Until == plan.UntilTime {
		end = min(end, run.At)
	}
	return min(p.bound, p.countUntil(end)-1)
}

// provePeriod tests whether the whole fabric repeats after length, and then skips.
func (s *Skipper) provePeriod(now clock.Time, length clock.Duration) {
	s.search.proving = true
	first, hops := s.scanner.captureState(now, s.engine.Local()), s.hops
	s.scheduleAction(now.Add(length), func(now clock.Time) {
		hops = max(s.hops-hops, 1)
		needed := provingPeriods + s.periodsWorth(2, hops)
		p := derivePeriod(first, now, needed, func(i int) deviceState { return s.scanner.scanDevice(first.devices[i].id) })
		if p.bound < needed {
			s.resumeSearch(p.limiter)
		} else {
			s.confirmPeriod(p, hops)
		}
	})
}

// confirmPeriod simulates the second period of p, which covers all devices, and then skips.
func (s *Skipper) confirmPeriod(p *period, hopsPerPeriod int64) {
	s.search.proving = true
	watched := s.CountWatched()
	s.scheduleAction(p.timeAfter(provingPeriods), func(now clock.Time) {
		if s.CountWatched() == watched && s.hasProgressed(p.timeAfter(1)) && p.confirmSteps(&s.scanner) {
			s.skipPeriods(now, p, hopsPerPeriod)
		} else {
			s.resumeSearch(p.limiter)
		}
	})
}

// hasProgressed reports whether the stall detector was restarted at t or later. If
// that happens in every period, a skip cannot miss a stall.
func (s *Skipper) hasProgressed(t clock.Time) bool {
	for _, d := range s.engine.Local() {
		if s.engine.Status(d).LastProgress >= t {
			return true
		}
	}
	return false
}

// maxEntries limits the results that one skip adds, so that the run can check its
// memory and be cancelled in between.
const maxEntries = 1 << 22

// skipPeriods skips as many periods of p as it may. If a sample is in the way, it
// simulates the period that contains the sample and then continues.
func (s *Skipper) skipPeriods(now clock.Time, p *period, hopsPerPeriod int64) {
	from, last := p.countUntil(now), s.lastPeriod(p)
	to := last
	if p.entries > 0 {
		to = min(to, from+1+maxEntries/p.entries)
	}
	if s.NextSample != nil {
		to = max(from, min(to, p.countUntil(s.NextSample())))
	}
	if n := to - from; n >= s.periodsWorth(1, hopsPerPeriod) {
		w := &s.search.witness
		w.readFrames()
		p.advanceFabric(&s.scanner, from, to)
		w.repeatFrames(p.length, n)
		w.attachTap(s.engine)
		s.Skipped.Skips++
		s.Skipped.VirtualNS += result.NS(p.timeAfter(to).Sub(now))
		s.Skipped.FrameHops = s.engine.Totals().Hops - uint64(s.hops)
	}
	if to+1 < last {
		s.scheduleAction(p.timeAfter(to+1), func(now clock.Time) { s.skipPeriods(now, p, hopsPerPeriod) })
	} else {
		s.resumeSearch(p.limiter)
	}
}
