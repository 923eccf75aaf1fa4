package proc

import "golang.org/x/sys/unix"

// KillAtExit makes the kernel kill a process group when this process ends, even by SIGKILL. If the kernel refuses,
// the program runs without this protection.
//
// When one end of a pipe closes, the kernel signals the owner of the other end. This process holds both ends, the group
// owns both, and the signal is SIGKILL. PR_SET_PDEATHSIG would not reach the children of the program.
func KillAtExit(group int) (release func()) {
	var ends [2]int
	if unix.Pipe2(ends[:], unix.O_CLOEXEC) != nil {
		return func() {}
	}
	for _, end := range ends {
		_, _ = unix.FcntlInt(uintptr(end), unix.F_SETOWN, -group)
		_, _ = unix.FcntlInt(uintptr(end), unix.F_SETSIG, int(unix.SIGKILL))
		_, _ = unix.FcntlInt(uintptr(end), unix.F_SETFL, unix.O_ASYNC)
	}
	return func() { _, _ = unix.Close(ends[0]), unix.Close(ends[1]) }
}
