package mem

import (
	"iter"
	"unsafe"
)

// MinReserve is the number of bytes from which [Reserve] is worthwhile.
const MinReserve = 16 << 20

// Step is the number of bytes by which [Reserve] grows the heap at a time.
const Step = 64 << 20

// Reserve requests huge pages for the next n bytes that the program allocates,
// rounded up to a multiple of [Step]. With 4 KiB pages, page faults dominate the time
// to build a fabric, and a large one overflows the TLB in every window. Reserved
// memory becomes resident only when it is used.
//
// The advice applies only to memory that the runtime has already mapped, so Reserve
// has to allocate the range and free it again. It uses goroutine stacks for that,
// which come from the heap and return to it without a garbage collection.
func Reserve(n int64) { reserveSteps(n, true) }

func reserveSteps(n int64, first bool) {
	if n <= 0 {
		return
	}
	// Unlike a goroutine that signals its end, a coroutine has freed its stack by
	// the time its caller continues.
	run, _ := iter.Pull(func(func(struct{}) bool) {
		growStack()
		var top byte
		adviseHugePages(uintptr(unsafe.Pointer(&top))-Step, Step, first)
		reserveSteps(n-Step, false) // while this stack is still taken
	})
	run()
}

// Grow is like slices.Grow for a slice that may reach millions of elements. It at
// least doubles the capacity, where append would add a quarter and so copy each element
// four times, and it requests huge pages for a large array.
func Grow[T any](s []T, n int) []T {
	if len(s)+n <= cap(s) {
		return s
	}
	capacity := max(len(s)+n, 2*len(s))
	if size := int64(capacity) * int64(unsafe.Sizeof(s[0])); size >= MinReserve {
		Reserve(size)
	}
	return append(make([]T, 0, capacity), s...)
}
