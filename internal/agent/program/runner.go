package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

// DefaultMaxOutput is the default of Job.MaxOutput, and the limit for standard error.
const DefaultMaxOutput = 1 << 20

// Config configures a [Runner].
type Config struct {
	// Limit is the number of programs that run at the same time, at least 1.
	Limit int
	// Node is the ID of the agent's node, and Admin the address of its admin API. Each program gets both.
	Node, Admin string
}

// Runner runs a limited number of programs at a time. Each part of the agent has its own, so that no part takes the
// places of another. It is safe for concurrent use.
type Runner struct {
	cfg Config
	// places has a token for each running program.
	places chan struct{}
	open   context.Context
	close  func()
}

var errClosed = errors.New("the agent is stopping")

// NewRunner returns a runner. It starts nothing.
func NewRunner(cfg Config) *Runner {
	open, cancel := context.WithCancel(context.Background())
	places := make(chan struct{}, max(cfg.Limit, 1))
	return &Runner{cfg, places, open, sync.OnceFunc(func() {
		cancel()
		for range cap(places) {
			places <- struct{}{}
		}
	})}
}

// Close kills the running programs, and waits for their end. Later runs fail.
func (r *Runner) Close() { r.close() }

// Job is the data and the limits of one run.
type Job struct {
	// Input is the standard input. The program need not read it.
	Input []byte
	// Variables are added to the environment. A value is cut to 32 KiB, and its zero bytes are replaced.
	Variables map[Variable]string
	// Timeout is the time from the start until the program is killed. 0 is no limit.
	Timeout time.Duration
	// MaxOutput is the most bytes on standard output. A program that prints more is killed.
	MaxOutput int
}

// Result is what a program has printed.
type Result struct {
	// Output is the standard output, and Errors the last 500 bytes of standard error.
	Output, Errors []byte
}

// ExitError is the cause for a program that has ended by itself, without success.
type ExitError struct {
	// Code is the exit code, or -1 after a signal.
	Code  int
	state string
}

// Error returns the exit code or the signal.
func (e *ExitError) Error() string {
	if e.Code < 0 {
		return "was terminated by " + e.state
	}
	return fmt.Sprintf("failed with exit code %d", e.Code)
}

// Run waits for a free place, and runs a program until it or ctx ends. An error has the path, the cause and the end of
// standard error. It matches the cause of ctx or an [ExitError], if that is the cause. The result is valid also with an error.
func (r *Runner) Run(ctx context.Context, p Program, job Job) (Result, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(r.open, func() { cancel(errClosed) })()
	if err := r.takePlace(ctx); err != nil {
		return Result{}, fmt.Errorf("the program %s has not started: %w", p.name(), err)
	}
	defer func() { <-r.places }()
	running, err := start(p, environment(os.Environ(), r.cfg, job.Variables))
	if err != nil {
		return Result{}, err
	}
	if job.Timeout > 0 {
		defer time.AfterFunc(job.Timeout, func() { cancel(fmt.Errorf("it did not exit within %v", job.Timeout)) }).Stop()
	}
	result, err := running.follow(ctx, job.Input, cmp.Or(job.MaxOutput, DefaultMaxOutput))
	if err == nil {
		return result, nil
	}
	if text := strings.TrimSpace(strings.ToValidUTF8(string(result.Errors), "")); text != "" {
		err = fmt.Errorf("%w: %s", err, text)
	}
	return result, fmt.Errorf("the program %s %w", p.name(), err)
}

func (r *Runner) takePlace(ctx context.Context) error {
	if r.open.Err() != nil {
		return errClosed
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	select {
	case r.places <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w, while others ran up to the limit of %d", context.Cause(ctx), cap(r.places))
	}
}
