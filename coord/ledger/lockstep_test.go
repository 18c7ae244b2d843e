package ledger

import (
	"testing"

	"github.com/rocemu/rocemu/clock"
)

func TestLockstepKeepsItsHistory(t *testing.T) {
	r := &Run{Grant: 10}
	r.meetAt(50)
	r.setPace(Pace{1, 1})
	paced := r.Clone()
	r.Grant = 20
	r.setPace(Pace{0, 1})
	for from, want := range map[clock.Time]clock.Time{0: 10, 15: 15, 21: 50, 51: clock.Never} {
		if got := r.NextLockstep(from); got != want {
			t.Errorf("from %v: %v, want %v", from, got, want)
		}
	}
	if paced.NextLockstep(21) != 21 {
		t.Error("the end of the pace changed a clone")
	}
}

// A full list covers every later command, even after idling has lowered the grant.
func TestFullLockstepNeverEnds(t *testing.T) {
	r := &Run{Grant: 100, StopAt: clock.Never, Lockstep: make([]Lockstep, maxLockstep)}
	r.meetAt(500)
	r.setPace(Pace{0, 1})
	r.markIdle(&Entry{At: 70})
	if len(r.Lockstep) != maxLockstep+1 || r.NextLockstep(1) != 70 || r.NextLockstep(900) != 900 {
		t.Errorf("the list ends with %v", r.Lockstep[maxLockstep:])
	}
}
