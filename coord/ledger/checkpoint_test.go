package ledger

import (
	"fmt"
	"testing"
)

// However many deltas follow, a recent checkpoint survives the loss of their base.
func TestPruningKeepsAnIndependentCheckpoint(t *testing.T) {
	var r Run
	for i := range 200 {
		c := Checkpoint{Window: uint64(i)}
		for _, period := range []int{7, 11} {
			s := SlotSnapshot{Sum: fmt.Sprint(period, i)}
			if i%period > 0 {
				s.Base = fmt.Sprint(period, i-i%period)
			}
			c.Slots = append(c.Slots, s)
		}
		r.addCheckpoint(c)
		oldest := &r.Checkpoints[0]
		if len(r.Checkpoints) > maxCheckpoints || r.RestartPoint().Window != c.Window || i >= 11 && c.dependsOn(oldest) || c.Window-oldest.Window > 25 {
			t.Fatalf("after checkpoint %d: %+v", i, r.Checkpoints)
		}
	}
}
