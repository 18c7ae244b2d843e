// Package early prepares the heap before other packages are initialised. A command
// imports it for this side effect.
//
// Libraries allocate several megabytes as they initialise, and in a virtual machine the
// page faults dominate the time to start. This package runs early only because it does
// not depend on package os or fmt.
package early

import (
	"runtime"

	"github.com/rocemu/rocemu/actors/mem"
)

func init() {
	runtime.MemProfileRate = 0 // each sample faults in pages of the symbol table
	mem.Reserve(mem.Step)
}
