package sim

import (
	"context"

	"github.com/rocemu/rocemu/actors"
	"github.com/rocemu/rocemu/clock"
	"github.com/rocemu/rocemu/report/result"
	"github.com/rocemu/rocemu/sim/skip"
	"github.com/rocemu/rocemu/topology/plan"
)

// Skipping selects whether a run skips periods in which the fabric repeats itself
// exactly. It affects only the cost of the run.
type Skipping uint8

// The choices for [Options.Skipping]. The plan can turn skipping off too.
const (
	SkipIfFaster Skipping = iota
	SkipNever
	SkipEagerly // whatever the search costs; for tests
)

// configureSkipping creates the skipper, unless an observer needs every frame or
// something other than the plan drives the fabric.
func (f *Fabric) configureSkipping(o *Options, memory *budget) {
	e := f.Engine
	if o.Skipping == SkipNever || f.Plan.Run.NoSkipping || o.Between != nil && o.CountWatched == nil {
		return
	}
	if f.Plan.Run.Until == plan.UntilStopped || e.Outside != nil || e.Gate != nil || f.mayFastForward() {
		return
	}
	f.skipper = skip.New(f.Plan, e, func(bytes int64) bool { return memory.exceededLimit(bytes) == 0 })
	f.skipper.Eager = o.Skipping == SkipEagerly
	if o.CountWatched != nil {
		f.skipper.CountWatched = o.CountWatched
	}
	if o.Sample != nil || f.history.keep {
		f.skipper.NextSample = f.history.schedules[sampleSchedule].Next
	}
}

// runEngine runs to the end, or until the engine is held at hold, which may be Never.
func (f *Fabric) runEngine(ctx context.Context, hold clock.Time) (actors.Result, error) {
	if f.skipper != nil {
		return f.skipper.RunTo(ctx, hold)
	}
	if hold != clock.Never {
		f.Engine.HoldAt(hold)
		defer f.Engine.HoldAt(0)
	}
	return f.Engine.Run(ctx)
}

// sumSkips returns what the run has skipped exactly.
func (f *Fabric) sumSkips() result.Skipped {
	if f.skipper == nil {
		return result.Skipped{}
	}
	return f.skipper.Skipped
}
