package chaos

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rocemu/rocemu/coord"
	"github.com/rocemu/rocemu/coord/ledger"
)

// onDisk runs a shell command with a process's data directory as $1.
func (m *machines) onDisk(name, command string) error {
	if out, err := exec.Command("sh", "-ec", command, "sh", filepath.Join(m.dir, name)).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", command, err, out)
	}
	return nil
}

// mountExt4 gives a process a real file system, which can hang or fail.
func (m *machines) mountExt4(name string) {
	if err := m.onDisk(name, `mkdir "$1"; mkfs.ext4 -q "$1.img" 64M; mount -o loop,errors=remount-ro "$1.img" "$1"`); err != nil {
		m.t.Skipf("needs root and loop devices: %v", err)
	}
	m.t.Cleanup(func() { _ = m.onDisk(name, `fsfreeze -u "$1" || true; umount -l "$1"`) })
}

// A leader whose disk is full, hung or read-only reports that and steps aside. It
// gets its slot back once the disk is repaired.
func TestBadDiskOfLeader(t *testing.T) {
	skipUnlessChaos(t)
	m := startMachines(t, 1, 3, 0, func(m *machines) { m.mountExt4("c1"); m.mountExt4("c2"); m.mountExt4("c3") })
	p := livePlan(t, "run.until=2ms")
	id := m.submitPaced(p, 3, ledger.Pace{Num: 1, Den: 200_000}, nil)
	for _, c := range []struct{ report, damage, repair string }{
		{"no space left", `! cat /dev/zero >"$1/fill"; sync -f "$1"; ! dd if=/dev/zero of="$1/fill2" bs=1k`, `rm "$1"/fill*`},
		{"the disk is slow", `fsfreeze -f "$1"`, `fsfreeze -u "$1"`},
		{"read-only file system", `echo test >/sys/fs/ext4/$(basename $(findmnt -no SOURCE "$1"))/trigger_fs_error`, ""},
	} {
		victim := m.until("progress", func(s *coord.Status) bool { return s.Quorum && s.Run.Windows > 2 }).Leader
		hasSlot := func(r *coord.RunStatus) bool {
			return slices.ContainsFunc(r.Slots, func(x coord.SlotStatus) bool { return x.Owner == victim })
		}
		if err := m.onDisk(victim, c.damage); err != nil {
			t.Fatal(err)
		}
		aside := m.until("it steps aside: "+c.report, func(s *coord.Status) bool {
			return s.Leader != victim && !hasSlot(s.Run) && strings.Contains(fmt.Sprint(s.Problems), c.report)
		})
		t.Log(aside.Problems)
		m.during("progress without it", func(r *coord.RunStatus) bool { return r.Virtual > aside.Run.Grant })
		if c.repair != "" {
			m.check(m.onDisk(victim, c.repair))
			m.during("its slot returns", hasSlot)
		}
	}
	m.check(m.c.Pace(within(t, patience), ledger.Pace{Den: 1}))
	got, _, _ := m.result(id, nil)
	same(t, got, alone(t, p))
}

// A full disk of NATS is reported by name and does not lose the result. Once it
// has room again, the result reaches the object store without an operator.
func TestFullDiskOfNATS(t *testing.T) {
	skipUnlessChaos(t)
	p := fabric{file: "pod.yaml"}.plan(t)
	m := startMachines(t, 1, 1, 0, func(m *machines) {
		m.keys, m.fromFile = filepath.Join(m.dir, "keys"), true
		if err := m.mountDisk(natsDisk); err != nil {
			t.Skipf("needs root: %v", err)
		}
	})
	m.setDiskFull(natsDisk, true)
	m.until("the report", func(s *coord.Status) bool { return strings.Contains(fmt.Sprint(s.Problems), "no space left") })
	m.emud(0, "e1")
	id := m.submit(p, 2, nil)
	got, _, _ := m.result(id, nil)
	same(t, got, alone(t, p))
	t.Log(m.until("the reports of both", func(s *coord.Status) bool { return strings.Count(fmt.Sprint(s.Problems), "no space left") == 2 }).Problems)
	m.setDiskFull(natsDisk, false)
	m.until("the repair", func(s *coord.Status) bool { return len(s.Problems) == 0 && s.Nodes[0].Seen < 1 && s.Nodes[1].Seen < 1 })
	m.check(cmp.Or(m.onDisk("c1", `rm -r "$1/blobs"`), m.onDisk("e1", `rm -r "$1/blobs"`)))
	again, _, _ := m.result(id, nil)
	same(t, again, got)
}
