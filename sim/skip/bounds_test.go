package skip

import (
	"math/rand"
	"testing"

	"github.com/rocemu/rocemu/actors/snap"
)

// The bounds equal those found by trying one period after another.
func TestBoundsMatchEnumeration(t *testing.T) {
	const most = 500
	countWhile := func(holds func(k int64) bool) (k int64) {
		for k < most && holds(k) {
			k++
		}
		return k
	}
	rnd := rand.New(rand.NewSource(1))
	for range 20_000 {
		x, y := line{rnd.Int63n(60), rnd.Int63n(5)}, line{1 + rnd.Int63n(60), rnd.Int63n(5)}
		want := countWhile(func(k int64) bool {
			first := x.start >= y.start
			return x.step == y.step || (x.valueAt(k) >= y.valueAt(k+1)) == first && (x.valueAt(k+1) >= y.valueAt(k)) == first
		})
		if got := min(boundGuard(snap.Compared, x, y), most); got != want {
			t.Fatalf("%v compared with %v: bound %d, want %d", x, y, got, want)
		}
		m := y.start
		want = countWhile(func(k int64) bool { return x.step%m == 0 || x.valueAt(k+1)/m == x.start/m })
		if got := min(boundGuard(snap.Cyclic, x, line{m, 0}), most); got != want {
			t.Fatalf("%v in cycles of %d: bound %d, want %d", x, m, got, want)
		}
		x.step++
		want = countWhile(func(k int64) bool { return x.start > m || x.valueAt(k+1) < m })
		if got := min(boundInstants([]int64{x.start}, []int64{m, -1}, x.step), most); got != want {
			t.Fatalf("time %v and timer %d: bound %d, want %d", x, m, got, want)
		}
	}
}

func TestEitherAllowsOneValueToChange(t *testing.T) {
	for _, c := range []struct{ x, y, want int64 }{
		{0, 0, unbounded}, {3, 0, unbounded}, {0, -3, unbounded}, {3, 3, 0}, {1, -1, 0},
	} {
		if got := boundGuard(snap.Either, line{10, c.x}, line{500, c.y}); got != c.want {
			t.Errorf("steps %d and %d: bound %d, want %d", c.x, c.y, got, c.want)
		}
	}
}
