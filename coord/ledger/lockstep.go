package ledger

import (
	"slices"

	"github.com/rocemu/rocemu/clock"
)

// Lockstep is a closed interval of virtual time in which all slots meet after
// every window, so that a command finds them at its instant. It begins and ends at
// or after the grant, and so changes no stretch that a slot has executed.
type Lockstep struct {
	From clock.Time `json:"from"`
	To   clock.Time `json:"to"` // Never while the run is paced
}

// maxLockstep limits Run.Lockstep. A replay needs every interval, so a run that
// exceeds the limit stays in lockstep.
const maxLockstep = 10_000

func (r *Run) addLockstep(from, to clock.Time) {
	switch x := (Lockstep{from, to}); {
	case len(r.Lockstep) == maxLockstep || len(r.Lockstep) > maxLockstep && r.Grant < r.Lockstep[maxLockstep].From:
		r.Lockstep = append(slices.Clip(r.Lockstep[:maxLockstep]), Lockstep{r.Grant, clock.Never})
	case len(r.Lockstep) < maxLockstep && !slices.Contains(r.Lockstep, x):
		r.Lockstep = append(r.Lockstep, x)
	}
}

// meetAt makes all slots meet at t, which must not precede the grant.
func (r *Run) meetAt(t clock.Time) { r.addLockstep(t, t) }

// setPace changes the pace. A paced run is in lockstep, because its grants may be
// much shorter than a stretch.
func (r *Run) setPace(p Pace) {
	r.Pace, r.Lockstep = p, slices.Clone(r.Lockstep)
	for i := range min(len(r.Lockstep), maxLockstep) {
		if x := &r.Lockstep[i]; x.To == clock.Never {
			x.To = r.Grant
		}
	}
	if r.Paced() {
		r.Idle = false
		r.addLockstep(r.Grant, clock.Never)
	}
}

// NextLockstep returns the first time at or after t that is in lockstep, or Never.
func (r *Run) NextLockstep(t clock.Time) clock.Time {
	next := r.NextWake(t)
	for _, x := range r.Lockstep {
		if x.To >= t {
			next = min(next, max(x.From, t))
		}
	}
	return next
}
