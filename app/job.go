package app

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime/debug"
	"time"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// A job is a lock of the quorum. Its holder runs the function, and stores the time of each successful run as the lock's value. The
// next holder is certain to read that value, which would not be so in cluster state.

const (
	// jobPrefix begins the names of a job's lock and of its report.
	jobPrefix       = "job/"
	maxJobNameBytes = 60
	// The wait after a failed run doubles from firstRetry to lastRetry, but is never longer than the period.
	firstRetry = time.Second
	lastRetry  = 5 * time.Minute
	// longestSleep limits how late a job notices a step of the wall clock.
	longestSleep = time.Minute
	// clockTolerance is the least difference between the members' clocks that repeats no run.
	clockTolerance = time.Minute
	// lastWriteTimeout is how long a member that stops tries to record a finished run.
	lastWriteTimeout = 2 * time.Second
	// runFormat is the first byte of the lock's value. The Unix time in nanoseconds follows, in 8 bytes.
	runFormat = 1
)

// Job runs a function once in each period, on one of the members that have started a job of this name. Periods are aligned as by
// [time.Time.Truncate], so days begin at midnight UTC. A new job runs at once.
//
// The cluster remembers the last successful run, so a restart does not repeat it, and periods that were missed cause one run.
// A run that fails or panics is reported as the finding job_failed, and is retried. A run is also repeated if its member crashes or ctx
// ends before the run is recorded, so make it safe to repeat.
//
// ctx and token are those of quorum.Group.Lead. Job does not wait, and fails only for its arguments or without a quorum.
func (a *App) Job(name string, period time.Duration, run func(ctx context.Context, token uint64) error) error {
	j := &job{app: a, name: name, period: period, run: run}
	err := j.check()
	if err == nil {
		err = member.Of(a).Reserve(jobPrefix + name)
	}
	if err != nil {
		a.Logger().Error("job not started", "job", name, "error", err) // nothing else would show an ignored result
		return fmt.Errorf("app: job %.64q: %w", name, err)
	}
	a.Go(j.compete)
	return nil
}

// job is one call of App.Job.
type job struct {
	app    *App
	name   string
	period time.Duration
	run    func(ctx context.Context, token uint64) error
	// last is when the last successful run began, or zero. It is valid while this member holds the lock.
	last time.Time
}

func (j *job) check() error {
	switch {
	case j.name == "" || len(j.name) > maxJobNameBytes || !utf8.ValidString(j.name):
		return fmt.Errorf("the name is invalid: use 1 to %d bytes of UTF-8", maxJobNameBytes)
	case j.period < time.Second:
		return fmt.Errorf("the period is %v: give at least time.Second, or use App.Quorum.Lead for continuous work", j.period)
	case j.run == nil:
		return errors.New("the function is nil: pass the work of the job")
	case j.app.Quorum == nil:
		return errNoQuorum
	}
	return nil
}

// compete asks for the lock until the node ends.
func (j *job) compete() {
	ctx := context.Background()
	group := nodecore.Of(j.app).Machine.Quorum()
	if err := member.Of(j.app).WaitUsable(ctx); err != nil {
		return
	}
	for j.app.Err() == nil {
		_ = group.Hold(ctx, jobPrefix+j.name, locks.Options{}, j.lead) // it returns at a drain, which the program can take back
		j.sleep(ctx, time.Second)
	}
}

// lead runs the job whenever it is due, for as long as this member holds the lock.
func (j *job) lead(term locks.Term, token uint64) error {
	defer j.app.Report(jobPrefix+j.name, hearsay.Report{})
	value, err := term.Read(term)
	if err != nil {
		return err
	}
	j.last = decodeRun(value)
	j.report()
	retry := firstRetry
	for term.Err() == nil {
		now := j.app.Now().Round(0) // the wall clock alone, as other members compare it
		if wait := untilDue(j.last, now, j.period); wait > 0 {
			j.sleep(term, min(wait, longestSleep))
			continue
		}
		endWatch := j.watchRun()
		err := j.runOnce(term, token)
		endWatch()
		if term.Err() != nil {
			break // the function may have stopped early, whatever it has returned
		}
		if err != nil {
			j.reportFailure(err)
			j.sleep(term, retry)
			retry = min(2*retry, lastRetry, j.period)
			continue
		}
		j.last = now
		retry = firstRetry
		j.record(term, now)
		j.reportSuccess()
	}
	return nil
}

// runOnce makes an error of a panic, which would otherwise end one member after another as the job fails over.
func (j *job) runOnce(ctx context.Context, token uint64) (err error) {
	if hearsay.RuntimeOf(j.app).Simulated() {
		return j.run(ctx, token) // a panic fails the test
	}
	defer func() {
		if cause := recover(); cause != nil {
			j.app.Logger().Error("job panicked", "job", j.name, "stack", string(debug.Stack()))
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	return j.run(ctx, token)
}

// untilDue returns the time until the next run, which is not positive if it is due. last is when the last successful run began.
func untilDue(last, now time.Time, period time.Duration) time.Duration {
	if last.Sub(now) > max(period, clockTolerance) {
		return 0 // a clock that was far ahead must not hold up the job until then
	}
	return last.Truncate(period).Add(period).Sub(now)
}

// record stores when a successful run began.
func (j *job) record(term locks.Term, began time.Time) {
	value := binary.BigEndian.AppendUint64([]byte{runFormat}, uint64(began.UnixNano()))
	err := term.Write(term, value)
	if err != nil && term.Remaining() > 0 { // a drain has ended the term, but waits for this function
		ctx, cancel := j.app.WithTimeout(context.Background(), lastWriteTimeout)
		defer cancel()
		err = term.Write(ctx, value)
	}
	if err != nil {
		j.app.Logger().Warn("the run of a job was not recorded, so it may be repeated", "job", j.name, "error", err)
	}
}

// decodeRun returns the time that record has stored. It is zero if the value is empty or has another format.
func decodeRun(value []byte) time.Time {
	if len(value) < 1+8 || value[0] != runFormat {
		return time.Time{}
	}
	return time.Unix(0, int64(binary.BigEndian.Uint64(value[1:])))
}

// sleep waits for a time, or until ctx or the node ends.
func (j *job) sleep(ctx context.Context, d time.Duration) {
	ctx, cancel := j.app.WithTimeout(ctx, d)
	defer cancel()
	_ = j.app.WaitSignal(ctx, nil)
}
