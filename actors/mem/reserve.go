//go:build !linux

package mem

func growStack() {}

func adviseHugePages(start, size uintptr, inUse bool) {}
