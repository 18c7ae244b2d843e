package fault

import (
	"fmt"
	"slices"
	"testing"

	"github.com/rocemu/rocemu/clock"
)

// A slot calls Clear at the start of a window, and windows depend on the placement.
// However early the call comes, the fault must act as if it had that duration.
func TestClearEqualsDuration(t *testing.T) {
	const text = "link-down leaf1:1 at=1us detect=1us withdraw=3us hold=5us"
	transitions := func(d *Device, end clock.Time) (list []string) {
		for now := d.Next(); now < end; now = d.Next() {
			for _, e := range d.Step(now) {
				list = append(list, fmt.Sprint(now, e.Phase))
			}
		}
		return list
	}
	p := pairPlan()
	remote := p.Devices[0]
	remote.ID, remote.Ports = int32(len(p.Devices)), nil
	p.Devices = append(p.Devices, remote)
	for _, id := range []int32{0, remote.ID} {
		schedule := func(duration clock.Duration) *Device {
			f, err := bind(text)
			if err != nil {
				t.Fatal(err)
			}
			f.For = duration
			d := NewDevice(p, id)
			d.Add(Compile(p, f, 0))
			return d
		}
		for _, duration := range []clock.Duration{us / 2, 2 * us, 3 * us, 4 * us} {
			want, end := transitions(schedule(duration), clock.Never), clock.Time(us+duration)
			for called := clock.Time(0); called <= end; called = called.Add(us / 2) {
				d := schedule(0)
				got := transitions(d, called)
				d.Clear(0, end)
				if got = append(got, transitions(d, clock.Never)...); !slices.Equal(got, want) {
					t.Errorf("device %d, Clear(%v) called at %v: got %q, want %q", id, end, called, got, want)
				}
			}
		}
	}
}
