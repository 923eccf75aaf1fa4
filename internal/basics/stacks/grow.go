package stacks

import "runtime"

// Grow gives a new goroutine a stack of 8 KiB. Growing costs time for each frame, and at the start there are few.
// Without it, gets of a map by 64 clients take 10% to 15% more CPU time ("make figures NAME=map").
//
//go:noinline
func Grow() {
	var frame [4 << 10]byte
	runtime.KeepAlive(&frame)
}

// GrowLarge is Grow with 16 KiB, for the handlers of calls. A read from a disk store needs that much, and would otherwise spend a
// twelfth of its time on copying the stack.
//
//go:noinline
func GrowLarge() {
	var frame [8 << 10]byte
	runtime.KeepAlive(&frame)
}
