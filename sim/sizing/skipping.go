package sizing

import (
	"context"
	"io"
	"runtime"
	"time"

	"github.com/rocemu/rocemu/report"
	"github.com/rocemu/rocemu/report/result"
	"github.com/rocemu/rocemu/sim"
	"github.com/rocemu/rocemu/topology/plan"
)

// skippingProbes is the length of the trial with skipping, as a multiple of the probe.
const skippingProbes = 4

// maySkip reports whether a run of p may skip periods, given the totals of its start.
// A fabric does not repeat itself exactly while it marks, pauses or drops.
func maySkip(p *plan.Plan, start *result.Totals) bool {
	return p.Run.FastForward == 0 && !p.Run.NoSkipping && start.ECNMarked+start.PauseFrames+start.DroppedFrames == 0
}

// trySkipping runs p with skipping, and sets Skips if that saves most hops. It corrects
// CPUS only if the trial reaches the end, because the rest of a run need not repeat.
func (r *Report) trySkipping(ctx context.Context, p *plan.Plan, probe time.Duration) error {
	limit, timed := probe/2, r.MaySkip && p.Run.Until != plan.UntilStopped
	if timed {
		limit = skippingProbes * probe
	}
	runtime.GC() // do not charge the trial for the garbage of earlier probes
	start := sim.CPUSeconds()
	res, ended, err := runFor(ctx, p, limit, sim.Options{})
	if err != nil {
		return err
	}
	r.Skips = 2*res.Engine.Skipped.FrameHops > res.Engine.FrameHops
	if r.MaySkip = r.MaySkip || r.Skips; ended && timed {
		err = report.WriteSummary(io.Discard, res, false)
		r.CPUS, r.MaySkip = r.setup.load+r.setup.lint+sim.CPUSeconds()-start, false
	}
	return err
}

// describeSkipping qualifies the predicted time.
func (r *Report) describeSkipping() string {
	switch {
	case r.MaySkip:
		return ", or much less if it can skip what repeats"
	case r.Skips:
		return ", because it skips what repeats"
	}
	return ""
}
