//go:build unix

package program

import (
	"os/exec"
	"syscall"
)

// group is the process group of a program.
type group struct {
	leader  *exec.Cmd
	release func()
}

// startGroup starts a command as the leader of a group and a session. Signals of the agent's terminal do not reach it, so it
// can finish while the agent leaves.
func startGroup(command *exec.Cmd) (group, error) {
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := command.Start(); err != nil {
		return group{}, err
	}
	return group{command, KillAtExit(command.Process.Pid)}, nil
}

// kill kills the processes of the group. Call it once.
func (g group) kill() {
	_ = syscall.Kill(-g.leader.Process.Pid, syscall.SIGKILL) // it fails if all have ended
	killSession(g.leader.Process.Pid)
	g.release()
}
