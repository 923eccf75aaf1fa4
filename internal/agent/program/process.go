package program

import (
	"bytes"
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

const (
	// maxErrorBytes is the length of the end of standard error that is kept.
	maxErrorBytes = 500
	// outputDelay is how long the children of a program may keep its output open after its end. A filter such
	// as tee needs a moment.
	outputDelay = time.Second
)

// process is a program that has started, with the agent's ends of its pipes.
type process struct {
	command               *exec.Cmd
	group                 group
	input, output, errors *os.File
}

// start starts a program in a group of its own.
func start(program Program, environment []string) (*process, error) {
	path, err := program.find()
	if err != nil {
		return nil, err
	}
	p := &process{command: &exec.Cmd{Path: path, Args: program.words, Dir: program.dir, Env: environment}}
	switch err = p.start(); {
	case err == nil:
		return p, nil
	case errors.Is(err, syscall.ENOEXEC):
		err = fmt.Errorf("%w: begin a script with a line such as #!/bin/sh", err)
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%w: check the interpreter in its first line, and that its lines do not end with CR", err)
	}
	p.closePipes()
	return nil, fmt.Errorf("the program %s cannot start: %w", program.name(), err)
}

// start makes its own pipes. With those of package exec, the end of a program and that of its output are one event.
func (p *process) start() error {
	var stdin, stdout, stderr *os.File
	var problems [3]error
	stdin, p.input, problems[0] = os.Pipe()
	p.output, stdout, problems[1] = os.Pipe()
	p.errors, stderr, problems[2] = os.Pipe()
	defer closeAll(stdin, stdout, stderr)
	err := errors.Join(problems[:]...)
	if err == nil {
		p.command.Stdin, p.command.Stdout, p.command.Stderr = stdin, stdout, stderr
		p.group, err = startGroup(p.command)
	}
	return err
}

func (p *process) closePipes() { closeAll(p.input, p.output, p.errors) }

// closeAll closes files, which may be nil or closed.
func closeAll(files ...*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// follow exchanges data with the process until it or ctx ends. It then kills the group. An error continues a sentence
// that begins with the program.
func (p *process) follow(ctx context.Context, input []byte, maxOutput int) (Result, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var output bytes.Buffer
	var lastErrors tail
	var readers sync.WaitGroup
	read := func(to io.Writer, from *os.File, limit int, name string) {
		n, _ := io.Copy(to, io.LimitReader(from, int64(limit))) // an error means that the pipe is closed
		if more, _ := io.CopyN(io.Discard, from, 1); more > 0 {
			stop(fmt.Errorf("it has printed more than %d bytes to %s", n, name))
		}
	}
	readers.Go(func() { read(&output, p.output, maxOutput, "standard output") })
	readers.Go(func() { read(&lastErrors, p.errors, DefaultMaxOutput, "standard error") })
	written := inBackground(func() { _, _ = p.input.Write(input); _ = p.input.Close() }) // a program need not read
	drained := inBackground(readers.Wait)
	exited := inBackground(func() { _ = p.command.Wait() }) // ProcessState has the result

	err := p.wait(ctx, exited, drained, written)
	p.group.kill()
	// A process that has left the group can hold the pipes indefinitely, and one in a system call can survive the kill.
	limit, cancel := context.WithTimeout(context.Background(), outputDelay)
	defer cancel()
	for _, event := range []<-chan struct{}{exited, drained} {
		select {
		case <-event:
		case <-limit.Done():
		}
	}
	p.closePipes()
	<-drained
	return Result{output.Bytes(), lastErrors}, err
}

// wait waits for the end of the process and of its output.
func (p *process) wait(ctx context.Context, exited, drained, written <-chan struct{}) error {
	select {
	case <-exited:
	case <-ctx.Done():
		select {
		case <-written:
			return fmt.Errorf("was stopped: %w", context.Cause(ctx))
		default:
			return fmt.Errorf("has not read its input, and was stopped: %w", context.Cause(ctx))
		}
	}
	isHeld := isStillOpen(ctx, drained)
	switch state := p.command.ProcessState; {
	case ctx.Err() != nil:
		return fmt.Errorf("was stopped: %w", context.Cause(ctx))
	case state == nil:
		return errors.New("exited with an unknown result")
	case !state.Success():
		return &ExitError{state.ExitCode(), state.String()}
	case isHeld:
		return errors.New("exited, but a process that it started holds its output open: wait for that process, or let a service manager start it")
	}
	return nil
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

// tail keeps the last maxErrorBytes of what is written.
type tail []byte

func (t *tail) Write(b []byte) (int, error) {
	*t = append(*t, b[max(len(b)-maxErrorBytes, 0):]...)
	*t = (*t)[max(len(*t)-maxErrorBytes, 0):]
	return len(b), nil
}
