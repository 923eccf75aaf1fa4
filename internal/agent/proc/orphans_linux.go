package proc

import (
	"fmt"
	"os"
	"os/signal"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// AdoptOrphans makes this process the parent of descendants that lose theirs, so that a daemon stays a descendant. It
// returns an error if [DescendantsOutside] could miss one.
func AdoptOrphans() error {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot keep track of the program's descendants: %w: allow the system call prctl", err)
	}
	isAdopting.Store(true)
	if !hasTable() {
		return fmt.Errorf("/proc does not show the process %d, so the program's descendants could not be found: mount it for this PID namespace", os.Getpid())
	}
	return nil
}

// isAdopting is true once this process gets the orphans among its descendants, and isReaping after ReapOrphans.
var isAdopting, isReaping atomic.Bool

// ReapOrphans adopts orphans, and from now on reaps each child that [Start] has not started. Process 1 also gets the
// orphans of strangers, such as "docker exec". Only a main function may call it.
func ReapOrphans() {
	_ = AdoptOrphans() // without adoption they go to process 1, and reaping needs no /proc
	isReaping.Store(true)
	childEnded := make(chan os.Signal, 1)
	signal.Notify(childEnded, unix.SIGCHLD)
	go func() {
		for {
			if pid, _ := firstZombie(); pid != 0 && reap(pid) {
				continue
			}
			select {
			case <-childEnded:
			case <-childAwaited: // it may have hidden other zombies
			}
		}
	}()
}

// reap takes the exit status of a zombie. It returns false if that belongs to package exec.
func reap(pid int) bool {
	children.starting.Lock()
	defer children.starting.Unlock()
	if _, isAwaited := children.commands.Load(pid); isAwaited {
		return false
	}
	_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil) // it may be gone, or the child of another process
	return true
}

// childInfo is the start of a siginfo_t for SIGCHLD. Package unix hides the process ID.
type childInfo struct {
	_   [3]int32
	_   [0]uintptr // aligns the union that follows
	pid int32
}

// firstZombie returns a child that has ended, or 0, and leaves its exit status in place.
func firstZombie() (pid int, hasChildren bool) {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return int((*childInfo)(unsafe.Pointer(&info)).pid), err != unix.ECHILD
}
