//go:build unix

package program

import (
	"os/exec"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/agent/proc"
)

// group is the process group of a program, and on Linux its session: timeout(1) and shells with job control make groups
// of their own.
type group struct {
	leader int
	// release is called once, when no process remains.
	release func()
}

// startGroup starts a command as the leader of a group and a session. Signals of the agent's terminal do not reach it, so it
// can finish while the agent leaves.
func startGroup(command *exec.Cmd) (_ group, exited <-chan struct{}, err error) {
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if exited, err = proc.Start(command); err != nil {
		return group{}, nil, err
	}
	return group{command.Process.Pid, proc.KillSessionAtExit(command.Process.Pid)}, exited, nil
}

// terminate asks the processes to end. A stopped one must continue to see that.
func (g group) terminate() {
	g.signal(syscall.SIGTERM, syscall.SIGCONT)
}

func (g group) kill() {
	g.signal(syscall.SIGKILL)
}

// signal signals whole groups, which includes the children that were started during the search.
func (g group) signal(signals ...syscall.Signal) {
	groups := map[int]bool{g.leader: true}
	for _, p := range proc.Session(g.leader) {
		if p.Group > 1 { // kill(2) gives 0 and -1 other meanings
			groups[p.Group] = true
		}
	}
	for id := range groups {
		for _, s := range signals {
			_ = syscall.Kill(-id, s) // remaining has the result
		}
	}
}

// remaining returns the processes that have not ended.
func (g group) remaining() (all []survivor) {
	add := func(target int) {
		if err := syscall.Kill(target, 0); err != syscall.ESRCH {
			all = append(all, survivor{target: target, isDenied: err == syscall.EPERM})
		}
	}
	listed := proc.Session(g.leader)
	for _, p := range listed {
		if !p.HasEnded {
			add(p.ID)
		}
	}
	if len(listed) == 0 { // the system may have no list, or hide the processes of other users
		add(-g.leader)
	}
	return all
}
