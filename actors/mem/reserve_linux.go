package mem

import "syscall"

// hugeBytes is the size of a huge page.
const hugeBytes = 2 << 20

// growStack grows the stack of its caller to Step bytes without touching them.
func growStack()

// adviseHugePages asks the kernel to use transparent huge pages for a range of the
// heap, extended to whole huge pages. It has no effect if they are unavailable.
func adviseHugePages(start, size uintptr) {
	lo, hi := start&^(hugeBytes-1), (start+size+hugeBytes-1)&^(hugeBytes-1)
	syscall.RawSyscall(syscall.SYS_MADVISE, lo, hi-lo, syscall.MADV_HUGEPAGE) //nolint:errcheck // best effort
	// A huge page that is partly in use would otherwise keep its small pages.
	syscall.RawSyscall(syscall.SYS_MADVISE, lo, hugeBytes, madvCollapse) //nolint:errcheck // needs Linux 6.1
}

// madvCollapse is MADV_COLLAPSE of madvise(2).
const madvCollapse = 25
