package coord

import (
	"fmt"
	"time"

	"github.com/rocemu/rocemu/clock"
	"github.com/rocemu/rocemu/coord/ledger"
)

// maxSimWakeups is how often a live run may go idle before the client stops it.
const maxSimWakeups = 4

// driveLiveRun plays the user of a live run. Only going idle leads to a stop, so
// a run that fails to go idle fails the seed.
func (w *simWorld) driveLiveRun(e *ledger.Entry, run *ledger.Run) {
	send := func(e ledger.Entry) {
		e.Run = run.Spec.ID
		delay := w.draw(time.Millisecond, 3*time.Second)
		w.command(delay, e)
		w.stableFrom = max(w.stableFrom, w.now()+delay)
	}
	if e.Kind == ledger.KindPace && run.Paced() {
		send(ledger.Entry{Kind: ledger.KindPace, Pace: &ledger.Pace{Den: 1}})
	}
	if e.Kind != ledger.KindIdle {
		return
	}
	w.checkIdle(*run)
	w.mu.Lock()
	w.idledAt[run.Spec.ID] = append(w.idledAt[run.Spec.ID], run.Grant)
	w.mu.Unlock()
	w.disruptions["idle"]++
	if w.chance(0.4) {
		send(ledger.Entry{Kind: ledger.KindScheduleCheckpoint, Name: "idle"})
	}
	if w.chance(0.3) {
		w.nemesis(1, time.Second)
	}
	switch {
	case w.disruptions["idle"] >= maxSimWakeups || w.chance(0.2):
		send(ledger.Entry{Kind: ledger.KindStop})
	case w.chance(0.3):
		send(ledger.Entry{Kind: ledger.KindStep, At: clock.Time(7 * clock.Microsecond)})
	default:
		text := fmt.Sprintf("disturb %d %d", w.rng.IntN(w.plan.spec.Relays), 10_000+len(w.client.cmds))
		send(ledger.Entry{Kind: ledger.KindFault, Fault: &ledger.Fault{Text: text}})
	}
}

// checkIdle verifies with the oracle that an idle run has no events left.
func (w *simWorld) checkIdle(run ledger.Run) {
	run.StopAt = run.Grant
	executed := w.oracle(&run).Events
	run.StopAt = run.End
	if all := w.oracle(&run).Events; executed != all {
		w.violate("run %s is idle at %v after %d of %d events", run.Spec.ID, run.Grant, executed, all)
	}
}
