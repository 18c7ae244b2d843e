#include "funcdata.h"

// func growStack()
// The frame has Step/2 bytes, and the runtime rounds a stack up to a power of two.
TEXT ·growStack(SB), 0, $33554432-0
	NO_LOCAL_POINTERS
	RET
