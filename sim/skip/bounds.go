package skip

import (
	"math"
	"slices"

	"github.com/rocemu/rocemu/actors/snap"
)

// A bound is the number of periods, counted from the first state, in which the
// model makes the same decisions.

const unbounded = math.MaxInt64

// A line is a value that is start + k*step after k periods.
type line struct{ start, step int64 }

// popLine takes the next value from two states that are one period apart.
func popLine(first, second *stream) line {
	start := first.pop()
	return line{start, second.pop() - start}
}

func (l line) valueAt(k int64) int64 { return l.start + k*l.step }

// countNonNegative returns the first k at which l is negative.
func (l line) countNonNegative() int64 {
	switch {
	case l.start < 0:
		return 0
	case l.step >= 0:
		return unbounded
	}
	return l.start/-l.step + 1
}

// boundGuard returns the bound that a guard imposes.
func boundGuard(rule snap.Rule, x, y line) int64 {
	switch {
	case rule == snap.Either && (x.step == 0 || y.step == 0):
		return unbounded
	case x.step < 0 || y.step < 0:
	case rule == snap.Compared:
		return boundComparison(x, y)
	case rule == snap.Cyclic && y.step == 0:
		if x.step%y.start == 0 {
			return unbounded
		}
		return boundComparison(line{x.start % y.start, x.step}, y)
	}
	return 0
}

// boundComparison returns the bound for the test x >= y. If both values grow alike,
// the outcomes repeat. Otherwise the outcome must be the same throughout, so the
// ranges that x and y cover in a period must not overlap.
func boundComparison(x, y line) int64 {
	if x.step == y.step {
		return unbounded
	}
	above := line{x.start - y.valueAt(1), x.step - y.step}
	below := line{y.start - x.valueAt(1) - 1, y.step - x.step}
	return max(above.countNonNegative(), below.countNonNegative())
}

// boundInstants returns the bound that keeps the times of a device in their order:
// no time that follows the clock may reach one that stands still. It sorts still.
func boundInstants(moving, still []int64, period int64) int64 {
	slices.Sort(still)
	bound := int64(unbounded)
	for _, t := range moving {
		if i, _ := slices.BinarySearch(still, t); i < len(still) {
			bound = min(bound, boundComparison(line{t, period}, line{still[i], 0}))
			if still[i] == t {
				return 0
			}
		}
	}
	return bound
}
