package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/node/clustertime"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/membership"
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
	// longestSleep limits how late a job notices a step of the cluster time.
	longestSleep = time.Minute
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
	var work jobFunc
	if run != nil {
		work = func(ctx context.Context, _ time.Time, token uint64) error { return run(ctx, token) }
	}
	return a.startJob(name, periodic{period}, work)
}

// JobAt is [App.Job] on a calendar. next returns the first due time after the given one, or the zero time if there is none, as the
// method Next of a cron library's schedule does. It gets its argument in UTC, whatever the member's zone, and must not wait or read a
// clock. At most one run begins in each second.
//
// A new job waits for its first due time. After that, the job runs whenever a due time has passed since its last successful run
// began, so times that were missed cause one run. That also holds if a release changes the schedule, or replaces Job by JobAt.
//
// run gets its due time in UTC, or the earliest one if several were missed. A run that is repeated gets the same time, so it can
// name the run's result.
//
// If next panics or returns a time that is not later, the job does not run, and is reported as the finding job_failed.
func (a *App) JobAt(
	name string, next func(time.Time) time.Time, run func(ctx context.Context, due time.Time, token uint64) error,
) error {
	return a.startJob(name, calendar{next}, run)
}

type jobFunc func(ctx context.Context, due time.Time, token uint64) error

func (a *App) startJob(name string, when schedule, run jobFunc) error {
	j := &job{app: a, name: name, schedule: when, run: run}
	err := j.check()
	if err == nil {
		err = member.Of(a).Reserve(jobPrefix + name)
	}
	if err != nil {
		a.Logger().Error("job not started", "job", name, "error", err) // nothing else would show an ignored result
		return fmt.Errorf("app: job %.64q: %w", name, err)
	}
	j.clock = nodeapi.Of(a).Host.Clock()
	j.started, _ = nodeapi.Of(a).Clocks()
	a.Go(j.compete)
	return nil
}

// job is one call of App.Job or App.JobAt.
type job struct {
	app      *App
	name     string
	schedule schedule
	run      jobFunc
	clock    *clustertime.Clock
	// started is when this member started the job, on its monotonic clock. A new job counts from then, because the wait for the lock
	// can outlast a due time.
	started membership.Instant

	// These fields are valid while this member holds the lock.

	// last is the value of the lock.
	last jobRecord
	// failure is the error of the last run, or nil.
	failure error
	// retry is the wait after the next failure.
	retry time.Duration
}

func (j *job) check() error {
	switch {
	case j.name == "" || len(j.name) > maxJobNameBytes || !utf8.ValidString(j.name):
		return fmt.Errorf("the name is invalid: use 1 to %d bytes of UTF-8", maxJobNameBytes)
	case j.run == nil:
		return errors.New("the function is nil: pass the work of the job")
	case j.app.Quorum == nil:
		return errNoQuorum
	}
	return j.schedule.check()
}

// compete asks for the lock until the node ends.
func (j *job) compete() {
	ctx := context.Background()
	group := nodeapi.Quorum(nodeapi.Of(j.app).Host)
	if err := member.Of(j.app).WaitUsable(ctx); err != nil {
		return
	}
	for j.app.Err() == nil {
		_ = group.Hold(ctx, jobPrefix+j.name, locks.Options{}, j.lead) // it returns at a drain, which the program can take back
		j.sleep(ctx, time.Second)
	}
}

// lead runs the job whenever it is due, for as long as this member holds the lock.
func (j *job) lead(tenure locks.Tenure, token uint64) error {
	defer j.app.Report(jobPrefix+j.name, hearsay.Report{})
	value, err := tenure.Read(tenure)
	if err != nil {
		return err
	}
	j.last, j.failure, j.retry = decodeJobRecord(value), nil, firstRetry
	for tenure.Err() == nil {
		j.step(tenure, token)
	}
	return nil
}

// step runs the job if it is due, and otherwise waits for a while.
func (j *job) step(tenure locks.Tenure, token uint64) {
	_ = j.clock.AwaitCheck(tenure)
	clock := j.clock.Now()
	if !clock.IsChecked {
		j.sleep(tenure, time.Second)
		return
	}
	if j.last.at.IsZero() && !j.schedule.runsAtOnce() {
		elapsed, _ := nodeapi.Of(j.app).Clocks()
		j.record(tenure, jobRecord{at: clock.Latest.Add(-elapsed.Sub(j.started))})
		return
	}
	if compared := j.last.comparedWith(clock.Latest); compared != j.last {
		j.record(tenure, compared)
		return
	}
	now := clock.Earliest
	due, err := j.schedule.due(j.last, now)
	switch {
	case err != nil:
		j.reportBrokenSchedule(err)
		j.sleep(tenure, lastRetry)
	case due.IsZero():
		j.report(due)
		j.sleep(tenure, longestSleep)
	case due.After(now):
		j.report(due)
		j.sleep(tenure, min(due.Sub(now), longestSleep))
	default:
		j.attempt(tenure, token, due, now)
	}
}

// attempt runs the job, and then records the success or waits for the retry.
func (j *job) attempt(tenure locks.Tenure, token uint64, due, now time.Time) {
	period := j.schedule.periodAfter(due)
	success := jobRecord{at: now, isRun: true}
	following, _ := j.schedule.due(success, now) // after a success, the next step reports this error
	endWatch := j.reportRun(following, period)
	j.failure = j.runOnce(tenure, due.UTC(), token)
	endWatch()
	if tenure.Err() != nil {
		return // the function may have stopped early, whatever it has returned
	}
	if j.failure == nil {
		j.retry = firstRetry
		j.record(tenure, success)
		j.logSuccess(period)
		return
	}
	j.reportFailure(j.app.Now().Add(j.retry))
	j.sleep(tenure, j.retry)
	j.retry = min(2*j.retry, lastRetry, cmp.Or(period, lastRetry))
}

// runOnce makes an error of a panic, which would otherwise end one member after another as the job fails over.
func (j *job) runOnce(ctx context.Context, due time.Time, token uint64) (err error) {
	if hearsay.RuntimeOf(j.app).Simulated() {
		return j.run(ctx, due, token) // a panic fails the test
	}
	defer func() {
		if cause := recover(); cause != nil {
			j.app.Logger().Error("job panicked", "job", j.name, "stack", string(debug.Stack()))
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	return j.run(ctx, due, token)
}

// sleep waits for a time, or until ctx or the node ends.
func (j *job) sleep(ctx context.Context, d time.Duration) {
	ctx, cancel := j.app.WithTimeout(ctx, d)
	defer cancel()
	_ = j.app.WaitSignal(ctx, nil)
}
