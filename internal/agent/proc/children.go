package proc

import (
	"os/exec"
	"sync"
)

// children has the commands whose exit status belongs to package exec, by process ID. Like the children themselves, it
// is state of the whole process.
var children struct {
	// starting is shared from a fork until its entry exists. The reaper locks it.
	starting sync.RWMutex
	commands sync.Map
}

// childAwaited has a value after package exec has taken an exit status.
var childAwaited = make(chan struct{}, 1)

// Start starts a command, and waits for it in the background. When exited is closed, its ProcessState has the result.
func Start(command *exec.Cmd) (exited <-chan struct{}, _ error) {
	children.starting.RLock()
	defer children.starting.RUnlock()
	if err := command.Start(); err != nil {
		return nil, err
	}
	pid, done := command.Process.Pid, make(chan struct{})
	children.commands.Store(pid, command)
	go func() {
		defer close(done)
		_ = command.Wait()
		children.commands.CompareAndDelete(pid, command) // another child may have the ID by now
		select {
		case childAwaited <- struct{}{}:
		default:
		}
	}()
	return done, nil
}
