package supervisor

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// supervisorAttributes gives the supervisor its own session. If it is stopped, the death of the command wakes it.
func supervisorAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGCONT}
}

// adoptOrphans makes this process the parent of descendants that lose theirs, so that a daemon stays a descendant.
func adoptOrphans() error {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return fmt.Errorf("/proc does not show the process %d, so the program's descendants could not be found: mount it for this PID namespace", os.Getpid())
	}
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot keep track of the program's descendants: %w: allow the system call prctl", err)
	}
	return nil
}

// process is an entry of /proc.
type process struct {
	pid, parent, group int
	hasEnded           bool
}

// descendantsOutside returns the running descendants of this process that are not in a process group.
func descendantsOutside(group int) (pids []int) {
	if unix.Waitid(unix.P_ALL, 0, new(unix.Siginfo), unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) == unix.ECHILD {
		return nil // the usual handover does not wait for a search
	}
	children := map[int][]process{}
	entries, _ := os.ReadDir("/proc") // a part of them still helps
	for _, entry := range entries {
		if p, ok := readProcess(entry.Name()); ok {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	for parents := []int{os.Getpid()}; len(parents) > 0; parents = parents[1:] {
		for _, p := range children[parents[0]] {
			if parents = append(parents, p.pid); p.group != group && !p.hasEnded {
				pids = append(pids, p.pid)
			}
		}
		delete(children, parents[0])
	}
	return pids
}

func readProcess(name string) (p process, ok bool) {
	const state, parent, group, threads = 0, 1, 2, 17 // the fields after the name, which can have any character
	var err error
	if p.pid, err = strconv.Atoi(name); err != nil {
		return p, false
	}
	stat, _ := os.ReadFile("/proc/" + name + "/stat") // it may have ended
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) <= threads {
		return p, false
	}
	p.parent, _ = strconv.Atoi(fields[parent])
	p.group, _ = strconv.Atoi(fields[group])
	p.hasEnded = fields[state] == "Z" && fields[threads] == "1" // the state is only that of the first thread
	return p, true
}
