package process

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
)

// Process is a program that has started. Its methods are safe for concurrent use.
type Process struct {
	// Input and Output are the standard input and output of a piped process, and otherwise nil. Output stays readable
	// after the end of the process, until Kill.
	Input  io.WriteCloser
	Output io.ReadCloser

	cmd   *exec.Cmd
	log   log
	ended chan struct{}
	err   error // valid when ended is closed
}

// catchIgnoredSignals lets tests signal their children also under nohup, or in the background of a script. A child inherits
// that a signal is ignored, but not that it is caught.
var catchIgnoredSignals = sync.OnceFunc(func() {
	for _, s := range []os.Signal{syscall.SIGHUP, os.Interrupt} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
})

// Start starts a command. Each of its two outputs that is nil goes to the log of the process.
func Start(cmd *exec.Cmd) (*Process, error) {
	catchIgnoredSignals()
	p := &Process{cmd: cmd, ended: make(chan struct{})}
	if cmd.Stdout == nil {
		cmd.Stdout = &p.log
	}
	if cmd.Stderr == nil {
		cmd.Stderr = &p.log
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.ended)
		p.err = cmd.Wait()
		flushLines(cmd.Stdout)
		flushLines(cmd.Stderr)
	}()
	return p, nil
}

// StartPiped is Start with pipes for Input and Output.
func StartPiped(cmd *exec.Cmd) (*Process, error) {
	// With StdoutPipe, the end of the process would discard what nobody has read yet.
	output, childEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer childEnd.Close()
	cmd.Stdout = childEnd
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, errors.Join(err, output.Close())
	}
	p, err := Start(cmd)
	if err != nil {
		return nil, errors.Join(err, output.Close())
	}
	p.Input, p.Output = input, output
	return p, nil
}

// PID returns the ID of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Log returns what the process has printed so far.
func (p *Process) Log() string { return p.log.String() }

// Signal sends a signal, and does not wait. It fails if the process has ended.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// HasEnded reports whether Wait would return at once.
func (p *Process) HasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// Wait waits until the process has ended and its log is complete, which includes that of descendants that share it. It
// returns nil for the exit code 0.
func (p *Process) Wait() error {
	<-p.ended
	return p.err
}

// ExitCode waits like Wait, and returns the exit code, or -1 if a signal has ended the process.
func (p *Process) ExitCode() int {
	<-p.ended
	return p.cmd.ProcessState.ExitCode()
}

// Kill ends the process if it runs, waits for that, and closes its pipes.
func (p *Process) Kill() {
	_ = p.Signal(os.Kill) // it may have ended
	<-p.ended
	if p.Output != nil {
		_ = p.Output.Close() // fails after an earlier Kill
	}
}
