package mem

import "unsafe"

// MakeHuge returns n zero bytes and requests huge pages for them, which makes
// filling a large buffer several times cheaper.
func MakeHuge(n int) []byte {
	b := make([]byte, n)
	if n >= 2<<20 {
		adviseHugePages(uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(n), false)
	}
	return b
}
