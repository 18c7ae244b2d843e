package chaos

import (
	"syscall"
	"testing"
	"time"

	"github.com/rocemu/rocemu/clock"
	"github.com/rocemu/rocemu/coord"
	"github.com/rocemu/rocemu/coord/ledger"
)

// After a crash of all processes, the first command has little replay to wait
// for. The check counts virtual time, so that it also holds on a busy machine.
func TestCommandAfterCrash(t *testing.T) {
	skipUnlessChaos(t)
	const age, text = 8 * time.Second, "link-down leaf1:uplink1 for=20us"
	m := newMachines(t, 3, 0)
	id := m.submit(livePlan(t), 3, func(s *ledger.RunSpec) { s.Batch = false })
	m.progressed(id, 1)
	began := time.Now()
	before := m.during("the run has aged", func(*coord.RunStatus) bool { return time.Since(began) > age })
	names := []string{"c1", "c2", "c3"}
	for _, name := range names {
		m.kill(name, syscall.SIGKILL)
	}
	for _, name := range names {
		m.emud(0, name, "--coordinator", "--bootstrap-expect", "3")
	}
	began = time.Now()
	at, err := m.c.Fault(within(t, patience), ledger.Fault{Name: "cut", Text: text, Parsed: mustParseFault(t, text)})
	if err != nil {
		t.Fatal(err)
	}
	accepted := time.Now()
	m.during("the fault takes effect", func(r *coord.RunStatus) bool { return r.Virtual >= at })
	replay := time.Duration(float64(age) * float64(at-before.Checkpoint) / float64(before.Virtual))
	t.Logf("accepted %v after the restart, seen in effect %v later; the replay is worth %v", accepted.Sub(began), time.Since(accepted), replay)
	if replay > age/4 {
		t.Errorf("the fault at %v waited for a replay from %v", at, before.Checkpoint)
	}
	m.during("the fault ends", func(r *coord.RunStatus) bool { return r.Virtual > at.Add(20*clock.Microsecond) })
	end, err := m.c.Stop(within(t, patience), 0)
	if err != nil {
		t.Fatal(err)
	}
	p := livePlan(t, "run.until="+end.String())
	addFileFault(t, p, "cut", text, at)
	if got, _, _ := m.result(id, nil); got.Digest != alone(t, p).Digest {
		t.Errorf("digest %s differs from that of one process", got.Digest)
	}
}
