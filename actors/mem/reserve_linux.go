package mem

import "syscall"

// hugeBytes is the size of a huge page.
const hugeBytes = 2 << 20

// growStack grows the stack of its caller to Step bytes without touching them.
func growStack()

// adviseHugePages asks the kernel to use transparent huge pages for a range of the
// heap, extended to whole huge pages. It has no effect if they are unavailable.
// inUse means that the first of them may already consist of small pages.
func adviseHugePages(start, size uintptr, inUse bool) {
	lo, hi := start&^(hugeBytes-1), (start+size+hugeBytes-1)&^(hugeBytes-1)
	syscall.RawSyscall(syscall.SYS_MADVISE, lo, hi-lo, syscall.MADV_HUGEPAGE) //nolint:errcheck // best effort
	if inUse {
		syscall.RawSyscall(syscall.SYS_MADVISE, lo, hugeBytes, madvCollapse) //nolint:errcheck // needs Linux 6.1
	}
}

// madvCollapse is MADV_COLLAPSE of madvise(2).
const madvCollapse = 25
