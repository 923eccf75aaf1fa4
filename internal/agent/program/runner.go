package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

// DefaultMaxOutput is the default of Job.MaxOutput.
const DefaultMaxOutput = 1 << 20

// Config configures a [Runner].
type Config struct {
	// Limit is the number of programs that run at the same time, at least 1.
	Limit int
	// Locks is a directory for a lock file for each place, or empty. With it, the runs of an agent that has left count
	// for the limit of its successor.
	Locks string
	// Node is the ID of the agent's node, and Admin the address of its admin API. Each program gets both.
	Node, Admin string
	// Grace is the time between SIGTERM and SIGKILL. 0 selects the default.
	Grace time.Duration
}

// Runner runs a limited number of programs at a time. Each part of the agent has its own, so that no part takes the
// places of another. It is safe for concurrent use.
type Runner struct {
	cfg Config
	// places has a token for each run that is not over.
	places chan struct{}
	// open ends when no further program may start.
	open   context.Context
	refuse context.CancelFunc
	// starting is shared from the look at open until the run is in runs.
	starting sync.RWMutex

	mu   sync.Mutex
	runs map[*Run]struct{}
	// unfinished has the runs that have outlasted their call of Run, by series.
	unfinished map[string]*Run
}

// ErrStopping is the reason for the end of a program with the agent.
var ErrStopping = errors.New("the agent is stopping")

// NewRunner returns a runner. It starts nothing.
func NewRunner(cfg Config) *Runner {
	r := &Runner{cfg: cfg, places: make(chan struct{}, max(cfg.Limit, 1)), runs: map[*Run]struct{}{}, unfinished: map[string]*Run{}}
	r.open, r.refuse = context.WithCancel(context.Background())
	return r
}

// Close makes later runs fail, stops the present ones, and waits until they have settled.
func (r *Runner) Close() {
	r.starting.Lock()
	r.refuse()
	r.starting.Unlock()
	runs := r.present()
	for _, run := range runs {
		run.Stop(ErrStopping)
	}
	for _, run := range runs {
		<-run.settled
	}
}

// present returns the runs that have a place.
func (r *Runner) present() []*Run {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.runs))
}

// Job is the data and the limits of one run.
type Job struct {
	// Input is the standard input. The program need not read it.
	Input []byte
	// Variables are added to the environment. A value is cut to 32 KiB, and its zero bytes are replaced.
	Variables map[Variable]string
	// Timeout is the time from the start until the program is stopped. 0 is no limit.
	Timeout time.Duration
	// MaxOutput is the most bytes in Result.Output. The program may print more.
	MaxOutput int
	// Series names runs that follow each other, such as those of one check. [Runner.Run] fails at once while an earlier
	// one, for which it has stopped waiting, is not over.
	Series string
	// Patience is how long [Runner.Run] waits for a program that it has told to stop. 0 is no limit.
	Patience time.Duration
	// OnQueued, unless nil, is called once if the run must wait for a place.
	OnQueued func()
}

// Result is what a program has printed.
type Result struct {
	// Output is the start of standard output, and OutputSize the length of all of it.
	Output     []byte
	OutputSize int64
	// OutputEnd and Errors are the last 4 KiB of standard output and of standard error.
	OutputEnd, Errors []byte
}

// IsCut reports whether the program has printed more than Output.
func (r Result) IsCut() bool { return r.OutputSize > int64(len(r.Output)) }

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

// Run starts a program, stops it when ctx ends, and returns [Run.Result] when it has settled.
func (r *Runner) Run(ctx context.Context, p Program, job Job) (Result, error) {
	if err := r.checkSeries(job.Series); err != nil {
		return Result{}, fmt.Errorf("the program %v has not started, because %v", p, err)
	}
	run, err := r.Start(ctx, p, job)
	if err != nil {
		return Result{}, err
	}
	defer context.AfterFunc(ctx, func() { run.Stop(context.Cause(ctx)) })()
	run.await(job.Patience)
	if job.Series != "" && !run.IsOver() {
		r.mu.Lock()
		r.unfinished[job.Series] = run
		r.mu.Unlock()
	}
	return run.Result()
}

// checkSeries returns an error if an earlier run of a series is not over.
func (r *Runner) checkSeries(series string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.unfinished, func(_ string, run *Run) bool { return run.IsOver() })
	if earlier := r.unfinished[series]; earlier != nil {
		return earlier.asObstacle()
	}
	return nil
}

// Start waits for a free place until ctx ends, and starts a program. From then on, ctx has no effect.
func (r *Runner) Start(ctx context.Context, p Program, job Job) (*Run, error) {
	release, err := r.takePlace(ctx, job.OnQueued)
	if err != nil {
		return nil, fmt.Errorf("the program %v has not started: %w", p, err)
	}
	run, err := r.add(p, job)
	if err != nil {
		release()
		return nil, err
	}
	go func() {
		defer release()
		defer r.remove(run)
		if job.Timeout > 0 {
			defer time.AfterFunc(job.Timeout, func() { run.Stop(fmt.Errorf("it did not exit within %v", job.Timeout)) }).Stop()
		}
		run.follow()
	}()
	return run, nil
}

// add starts a program that has a place.
func (r *Runner) add(p Program, job Job) (*Run, error) {
	r.starting.RLock()
	defer r.starting.RUnlock()
	if r.open.Err() != nil {
		return nil, fmt.Errorf("the program %v has not started: %w", p, ErrStopping)
	}
	started, err := start(p, environment(os.Environ(), r.cfg, job.Variables), job.Input)
	if err != nil {
		return nil, err
	}
	started.readOutput(cmp.Or(job.MaxOutput, DefaultMaxOutput))
	run := newRun(p, started, cmp.Or(r.cfg.Grace, settings.DefaultProgramGrace))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runs[run] = struct{}{}
	return run, nil
}

func (r *Runner) remove(run *Run) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.runs, run)
}
