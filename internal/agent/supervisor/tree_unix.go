//go:build unix

package supervisor

import (
	"errors"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/proc"
)

// tree implements processes. The program leads a process group.
type tree struct {
	program []string
	pid     int
	// hasExited: the program has ended. isGone: so have all others.
	hasExited, isGone atomic.Bool
}

func (t *tree) start(variables []string) (int, <-chan int, error) {
	command := exec.Command(t.program[0], t.program[1:]...)
	command.Env = append(os.Environ(), variables...)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := command.Start(); err != nil {
		return 0, nil, err
	}
	t.pid = command.Process.Pid
	proc.KillAtExit(t.pid)
	exited := make(chan int, 1)
	go t.reap(exited)
	return t.pid, exited, nil
}

// reap waits for the program, for adopted orphans, and for the rest of the group.
func (t *tree) reap(exited chan<- int) {
	defer close(exited)
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if errors.Is(err, syscall.ECHILD) {
			break
		}
		if pid == t.pid && !t.hasExited.Swap(true) {
			exited <- exitCode(status)
		}
	}
	for syscall.Kill(-t.pid, 0) == nil { // only on systems without adoption
		time.Sleep(killInterval)
	}
	t.isGone.Store(true)
}

func exitCode(status syscall.WaitStatus) int {
	if status.Signaled() {
		return 128 + int(status.Signal())
	}
	return status.ExitStatus()
}

// forward sends the signals that mean "reload" to the program alone, because they would end its helpers. The others go to its
// group, like those of a terminal.
func (t *tree) forward(signal int) {
	target, s := -t.pid, syscall.Signal(signal)
	if s == syscall.SIGHUP || s == syscall.SIGUSR1 || s == syscall.SIGUSR2 {
		target = t.pid
	}
	if !t.hasExited.Load() {
		_ = syscall.Kill(target, s) // it may just have ended
	}
}

func (t *tree) terminate() { t.signal(syscall.SIGTERM) }
func (t *tree) kill()      { t.signal(syscall.SIGKILL) }

// signal signals each process once, and reports whether it has reached one outside the group.
func (t *tree) signal(s syscall.Signal) (hasStrays bool) {
	if t.isGone.Load() {
		return false
	}
	if t.pid != 0 {
		_ = syscall.Kill(-t.pid, s) // the group may be empty
	}
	for _, pid := range proc.DescendantsOutside(t.pid) {
		hasStrays = syscall.Kill(pid, s) == nil || hasStrays
	}
	return hasStrays
}
