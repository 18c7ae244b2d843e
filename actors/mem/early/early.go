// Package early puts the heap on huge pages before other packages are initialised.
// A command imports it for this side effect.
//
// Libraries allocate several megabytes as they initialise. In a virtual machine, the
// page faults for that memory take a third of the time to start. This package runs
// first because it depends only on package syscall; it must stay that way.
package early

import "github.com/rocemu/rocemu/actors/mem"

func init() { mem.Reserve(mem.Step) }
