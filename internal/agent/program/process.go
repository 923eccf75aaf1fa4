package program

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// outputDelay is how long the children of a program may keep its output open after its end. A filter such as tee needs
// a moment.
const outputDelay = time.Second

// process is a program that has started, with the agent's ends of its pipes.
type process struct {
	command        *exec.Cmd
	group          group
	output, errors *os.File
	stdout, stderr output
	// These are closed at the end of the first process, and of both outputs.
	exited, drained <-chan struct{}
}

// start starts a program in a group of its own.
func start(program Program, environment []string, input []byte) (*process, error) {
	path, err := program.find()
	if err != nil {
		return nil, err
	}
	stdin, err := openInput(input)
	if err != nil {
		return nil, fmt.Errorf("the program %s cannot start: %w", program, err)
	}
	defer closeAll(stdin)
	p := &process{command: &exec.Cmd{Path: path, Args: program.words, Dir: program.dir, Env: environment, Stdin: stdin}}
	switch err = p.start(); {
	case err == nil:
		return p, nil
	case errors.Is(err, syscall.ENOEXEC):
		err = fmt.Errorf("%w: begin a script with a line such as #!/bin/sh", err)
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%w: check the interpreter in its first line, and that its lines do not end with CR", err)
	}
	p.closePipes()
	return nil, fmt.Errorf("the program %s cannot start: %w", program, err)
}

// start makes its own pipes. With those of package exec, the end of a program and that of its output are one event.
func (p *process) start() error {
	var stdout, stderr *os.File
	var problems [2]error
	p.output, stdout, problems[0] = os.Pipe()
	p.errors, stderr, problems[1] = os.Pipe()
	defer closeAll(stdout, stderr)
	err := errors.Join(problems[:]...)
	if err == nil {
		p.command.Stdout, p.command.Stderr = stdout, stderr
		p.group, p.exited, err = startGroup(p.command)
	}
	return err
}

func (p *process) closePipes() { closeAll(p.output, p.errors) }

// closeAll closes files, which may be nil or closed.
func closeAll(files ...*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// readOutput reads all output, in the background.
func (p *process) readOutput(maxOutput int) {
	p.stdout.maxHead = maxOutput
	var readers sync.WaitGroup
	readers.Go(func() { _, _ = io.Copy(&p.stdout, p.output) }) // an error means that the pipe is closed
	readers.Go(func() { _, _ = io.Copy(&p.stderr, p.errors) })
	p.drained = inBackground(readers.Wait)
}

// wait waits for the end of the first process and of the output, or for that of ctx. exit continues a sentence that
// begins with the program, and reason has the cause of ctx.
func (p *process) wait(ctx context.Context) (exit, reason error) {
	select {
	case <-p.exited:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	isHeld := isStillOpen(ctx, p.drained)
	switch state := p.command.ProcessState; {
	case ctx.Err() != nil && !isClosed(p.drained):
		return nil, context.Cause(ctx)
	case state == nil:
		return errors.New("exited with an unknown result"), nil
	case !state.Success():
		return &ExitError{state.ExitCode(), state.String()}, nil
	case isHeld:
		return errors.New("exited, but a process that it started holds its output open: wait for that process, or let a service manager start it"), nil
	}
	return nil, nil
}

// remaining returns the processes that have not been waited for.
func (p *process) remaining() []survivor {
	all := p.group.remaining()
	if len(all) == 0 && !isClosed(p.exited) {
		return []survivor{{target: p.command.Process.Pid}}
	}
	return all
}

// close reads the rest of the output, after the end of the group. A process that has left the group can hold the pipes
// indefinitely.
func (p *process) close() {
	p.group.release()
	isStillOpen(context.Background(), p.drained)
	p.closePipes()
	<-p.drained
}

// isStillOpen reports whether outputDelay passes before the output or ctx ends. It waits in steps, because the agent
// does not read while it is paused.
func isStillOpen(ctx context.Context, drained <-chan struct{}) bool {
	const steps = 20
	for range steps {
		select {
		case <-drained:
			return false
		case <-ctx.Done():
			return false
		case <-time.After(outputDelay / steps):
		}
	}
	return true
}

// inBackground runs a function, and closes the channel after it.
func inBackground(f func()) <-chan struct{} {
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	return done
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
