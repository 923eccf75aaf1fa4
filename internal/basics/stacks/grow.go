package stacks

import "runtime"

// Grow gives a new goroutine a stack of 8 KiB. Growing costs time for each frame, and at the start there are few.
//
//go:noinline
func Grow() {
	var frame [4 << 10]byte
	runtime.KeepAlive(&frame)
}
