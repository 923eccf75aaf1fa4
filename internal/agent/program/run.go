package program

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// maxErrorBytes is the length of the end of standard error in an error.
	maxErrorBytes = 500
	// killDelay is how long processes may take to end after SIGKILL before they count as stuck.
	killDelay = 5 * time.Second
	// No event says that a group is empty, so a run looks, with pauses that double up to a limit.
	firstPoll, maxPoll, stuckPoll = time.Millisecond, 100 * time.Millisecond, time.Second
)

// phase is how far a run has come. It only grows, and can skip values.
type phase int

const (
	phaseRunning phase = iota
	// phaseEnding: the processes have got SIGTERM.
	phaseEnding
	// phaseStuck: some have survived SIGKILL.
	phaseStuck
	// phaseOver: all have been waited for.
	phaseOver
)

// Run is one run of a program. It has its place in the runner until it is over. It is safe for concurrent use.
type Run struct {
	program Program
	process *process
	grace   time.Duration
	// stopped ends when the program shall end.
	stopped       context.Context
	stop          context.CancelCauseFunc
	settled, over chan struct{}

	mu    sync.Mutex
	phase phase
	// exit is the failure of a program that has ended by itself, and reason the cause for stopping one that has not.
	exit, reason error
	wasKilled    bool
	survivors    []survivor
}

func newRun(p Program, started *process, grace time.Duration) *Run {
	r := &Run{program: p, process: started, grace: grace, settled: make(chan struct{}), over: make(chan struct{})}
	r.stopped, r.stop = context.WithCancelCause(context.Background())
	return r
}

// Stop sends SIGTERM to the processes, and SIGKILL after the grace time. It does not wait.
func (r *Run) Stop(reason error) { r.stop(reason) }

// Settled returns a channel that is closed when the run is over, or when its processes have survived SIGKILL.
func (r *Run) Settled() <-chan struct{} { return r.settled }

// Over returns a channel that is closed when all processes have ended.
func (r *Run) Over() <-chan struct{} { return r.over }

// IsOver reports whether all processes have ended.
func (r *Run) IsOver() bool { return isClosed(r.over) }

// isStuck reports whether processes remain that have survived SIGKILL.
func (r *Run) isStuck() bool { return isClosed(r.settled) && !r.IsOver() }

// await waits until the run has settled, but after Stop only for the time of Job.Patience.
func (r *Run) await(patience time.Duration) {
	var overdue <-chan time.Time
	select {
	case <-r.settled:
	case <-r.stopped.Done():
		if patience > 0 {
			overdue = time.After(patience)
		}
	}
	select {
	case <-r.settled:
	case <-overdue:
	}
}

// follow takes the run through its phases.
func (r *Run) follow() {
	exit, reason := r.process.wait(r.stopped)
	r.update(func() { r.phase, r.exit, r.reason = phaseEnding, exit, reason })
	r.endProcesses()
	r.process.close()
	r.update(func() { r.phase = phaseOver })
	close(r.over)
	if !isClosed(r.settled) {
		close(r.settled)
	}
}

func (r *Run) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// endProcesses returns when no process remains.
func (r *Run) endProcesses() {
	p := r.process
	hasEnded := func() bool { return isClosed(p.exited) && len(p.remaining()) == 0 }
	if hasEnded() {
		return
	}
	p.group.terminate()
	if poll(r.grace, hasEnded) {
		return
	}
	r.update(func() { r.wasKilled = true })
	poll(killDelay, func() bool {
		p.group.kill()
		return hasEnded() || areAllDenied(p.remaining())
	})
	r.awaitSurvivors()
}

// awaitSurvivors keeps the run's place for the processes that SIGKILL has not ended.
func (r *Run) awaitSurvivors() {
	for left := r.process.remaining(); len(left) > 0; left = r.process.remaining() {
		r.update(func() { r.phase, r.survivors = phaseStuck, left })
		if !isClosed(r.settled) {
			close(r.settled)
		}
		time.Sleep(stuckPoll)
		r.process.group.kill()
	}
}

// poll reports whether a condition holds within a time. It adds up its pauses, so that a freeze of the container does not
// use up the time.
func poll(limit time.Duration, holds func() bool) bool {
	for pause := firstPoll; !holds(); pause = min(2*pause, maxPoll) {
		if limit <= 0 {
			return false
		}
		time.Sleep(min(pause, limit))
		limit -= pause
	}
	return true
}

// Result returns the output so far, and an error unless the run is over and a success. The error has the path, the cause and
// the end of standard error. It matches the reason of Stop or an [ExitError], if that is the cause.
func (r *Run) Result() (result Result, err error) {
	err = r.failure()
	result.Output, result.OutputEnd, result.OutputSize = r.process.stdout.kept()
	_, result.Errors, _ = r.process.stderr.kept()
	if err == nil {
		return result, nil
	}
	if text := LastText(result.Errors, maxErrorBytes); text != "" {
		err = fmt.Errorf("%w: %s", err, text)
	}
	return result, fmt.Errorf("the program %v %w", r.program, err)
}

// asObstacle returns why another run cannot start, or nil if this one has just succeeded.
func (r *Run) asObstacle() error {
	if err := r.failure(); err != nil {
		return fmt.Errorf("an earlier run %w", err)
	}
	return nil
}

// failure continues a sentence that begins with the program.
func (r *Run) failure() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch isStopped := r.reason != nil; {
	case r.phase == phaseRunning:
		return errors.New("is still running")
	case r.phase == phaseEnding && isStopped:
		return fmt.Errorf("was told to stop, and has %v to do so: %w", r.grace, r.reason)
	case r.phase == phaseEnding:
		return errors.New("has exited, but a process that it started has not ended yet")
	case r.phase == phaseStuck && isStopped:
		return fmt.Errorf("could not be stopped: %w; %s", r.reason, describeSurvivors(r.survivors))
	case r.phase == phaseStuck:
		return fmt.Errorf("has left a process behind; %s", describeSurvivors(r.survivors))
	case isStopped && r.survivors != nil:
		return fmt.Errorf("could not be stopped, and has ended later: %w", r.reason)
	case isStopped && r.wasKilled:
		return fmt.Errorf("was killed %v after SIGTERM: %w", r.grace, r.reason)
	case isStopped:
		return fmt.Errorf("was stopped: %w", r.reason)
	}
	return r.exit
}
