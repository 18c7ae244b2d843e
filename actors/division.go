package actors

import (
	"slices"

	"github.com/rocemu/rocemu/clock"
)

// A Division describes how long the slots of a placement can run without each
// other. With the zero value, all slots meet after every window.
type Division struct {
	// Cables is the size of the cut: the number of cables between slots.
	Cables int `json:"cables"`
	// Step is the least latency of the cut, at most Stretch.
	Step clock.Duration `json:"step_ps"`
	// Stretch is the longest virtual time between two meetings of all slots.
	Stretch clock.Duration `json:"stretch_ps"`
	// Islands partitions the slots. It is sorted by first slot.
	Islands []Island `json:"islands"`
	// JoinAt is the time from which frames may cross any cable, so that all slots
	// form one island, or Never.
	JoinAt clock.Time `json:"join_ps"`
}

// An Island is a set of slots that exchange frames with no other slot.
type Island struct {
	Slots []int32 `json:"slots"` // ascending
	// Step is the least latency between these slots, at most Division.Stretch.
	Step clock.Duration `json:"step_ps"`
}

// A CutCable is a cable between two slots.
type CutCable struct {
	A, B    int32          // slot indexes
	Latency clock.Duration // least time in which one end can affect the other
}

// A Reach records which slots can affect each other. It holds, for each slot, the
// first slot of its island.
type Reach []int32

// NewReach returns a Reach in which each slot is an island.
func NewReach(slots int) Reach {
	r := make(Reach, slots)
	for i := range r {
		r[i] = int32(i)
	}
	return r
}

// Join merges the islands of slots a and b.
func (r Reach) Join(a, b int32) {
	first, second := min(r[a], r[b]), max(r[a], r[b])
	if first == second {
		return
	}
	for i := range r {
		if r[i] == second {
			r[i] = first
		}
	}
}

// IsJoined reports whether all slots form one island.
func (r Reach) IsJoined() bool { return slices.Max(r) == 0 }

// NewDivision derives the islands and their steps. The islands never join.
func NewDivision(cut []CutCable, reach Reach, stretch clock.Duration) Division {
	d := Division{Cables: len(cut), Step: stretch, Stretch: stretch, JoinAt: clock.Never}
	islands := make([]Island, len(reach)) // by first slot
	for slot, first := range reach {
		islands[first] = Island{Slots: append(islands[first].Slots, int32(slot)), Step: stretch}
	}
	for _, c := range cut {
		d.Step = min(d.Step, c.Latency)
		if island := &islands[reach[c.A]]; reach[c.A] == reach[c.B] {
			island.Step = min(island.Step, c.Latency)
		}
	}
	d.Islands = slices.DeleteFunc(islands, func(x Island) bool { return x.Slots == nil })
	return d
}

// IslandOf returns the index of the island that contains a slot, or -1.
func (d *Division) IslandOf(slot int32) int {
	return slices.IndexFunc(d.Islands, func(x Island) bool { return slices.Contains(x.Slots, slot) })
}

// IsApartAt reports whether there are several islands at time t.
func (d *Division) IsApartAt(t clock.Time) bool { return len(d.Islands) > 1 && t < d.JoinAt }

// CountIslands returns the number of islands at time t, which is at least 1.
func (d *Division) CountIslands(t clock.Time) int {
	if d.IsApartAt(t) {
		return len(d.Islands)
	}
	return 1
}
