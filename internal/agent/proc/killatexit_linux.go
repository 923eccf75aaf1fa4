package proc

import (
	"time"

	"golang.org/x/sys/unix"
)

const (
	// No event says that a session has a new group, so it is searched, with pauses that double up to a limit.
	firstSearch, maxSearchPause = 50 * time.Millisecond, time.Second
	// maxGuardedGroups limits the pipes for one session.
	maxGuardedGroups = 64
)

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

// KillSessionAtExit is KillAtExit for the group of a session's leader, and for each other group of the session from the
// moment when it is found. The kernel cannot signal a session.
func KillSessionAtExit(session int) (release func()) {
	groups := guardedGroups{session: KillAtExit(session)}
	released := make(chan struct{})
	go func() {
		defer groups.release()
		for pause := firstSearch; ; pause = min(2*pause, maxSearchPause) {
			select {
			case <-released:
				return
			case <-time.After(pause):
				groups.update(session)
			}
		}
	}()
	return func() { close(released) }
}

// guardedGroups has the results of KillAtExit, by group.
type guardedGroups map[int]func()

func (g guardedGroups) update(session int) {
	for group, release := range g {
		if unix.Kill(-group, 0) == unix.ESRCH { // a release kills, and a search can miss a process
			release()
			delete(g, group)
		}
	}
	for _, p := range Session(session) {
		if p.Group > 1 && g[p.Group] == nil && len(g) < maxGuardedGroups {
			g[p.Group] = KillAtExit(p.Group)
		}
	}
}

func (g guardedGroups) release() {
	for _, release := range g {
		release()
	}
}
