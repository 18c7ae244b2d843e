package mem

import (
	"testing"
	"unsafe"
)

// Prefetching nil, unaligned addresses or memory beyond an allocation must
// neither fault nor modify anything.
func TestPrefetchTouchesNothing(t *testing.T) {
	b := make([]byte, 256)
	for i := range b {
		b[i] = byte(i)
	}
	Prefetch(unsafe.Pointer(&b[0]), 64)
	Prefetch(unsafe.Pointer(&b[3]), 1)
	Prefetch(nil, 4)
	PrefetchWrite(unsafe.Pointer(&b[0]), 64)
	PrefetchWrite(unsafe.Pointer(&b[3]), 1)
	PrefetchWrite(nil, 4)
	for i := range b {
		if b[i] != byte(i) {
			t.Fatalf("byte %d changed", i)
		}
	}
}

func BenchmarkPrefetch(b *testing.B) {
	x := new([1024]byte)
	for b.Loop() {
		Prefetch(unsafe.Pointer(x), len(x)/Line)
	}
}
