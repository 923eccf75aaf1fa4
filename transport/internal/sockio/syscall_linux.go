package sockio

import "syscall"

// Syscall6 is syscall.Syscall6 for a call that never blocks. It is raw while the window is open.
//
//go:uintptrescapes
func (w *Window) Syscall6(number, a1, a2, a3, a4, a5, a6 uintptr) (result uintptr, errno syscall.Errno) {
	if w.admit() {
		result, _, errno = syscall.RawSyscall6(number, a1, a2, a3, a4, a5, a6)
	} else {
		result, _, errno = syscall.Syscall6(number, a1, a2, a3, a4, a5, a6)
	}
	return result, errno
}
