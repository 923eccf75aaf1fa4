package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/clustertime"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/membership"
)

// A job is a lock of the quorum. Its holder runs the function, and stores the time of each successful run as the lock's value. The
// next holder is certain to read that value, which would not be so in cluster state.

const (
	// Prefix begins the names of a job's lock and of its report.
	Prefix          = "job/"
	maxJobNameBytes = 60
	// The wait after a failed run doubles from firstRetry to lastRetry, but is never longer than the period.
	firstRetry = time.Second
	lastRetry  = 5 * time.Minute
	// longestSleep limits how late a job notices a step of the cluster time.
	longestSleep = time.Minute
)

// Func is the work of a job. ctx and token are those of its lock.
type Func func(ctx context.Context, due time.Time, token uint64) error

// Config has the arguments of App.Job or App.JobAt.
type Config struct {
	Name     string
	Schedule Schedule
	Run      Func
}

// Check returns the mistake in the program's arguments, if any.
func (c Config) Check() error {
	switch {
	case c.Name == "" || len(c.Name) > maxJobNameBytes || !utf8.ValidString(c.Name):
		return fmt.Errorf("the name is invalid: use 1 to %d bytes of UTF-8", maxJobNameBytes)
	case c.Run == nil:
		return errors.New("the function is nil: pass the work of the job")
	}
	return c.Schedule.check()
}

// Start lets a node with a quorum compete for a valid job, from the return of awaitUsable until the node ends. It does not wait.
func Start(node hearsay.AnyNode, c Config, awaitUsable func(context.Context) error) {
	j := &job{node: node, name: c.Name, schedule: c.Schedule, run: c.Run, clock: nodeapi.Of(node).Host.Clock()}
	j.started = nodeapi.Of(node).Elapsed()
	node.Go(func() {
		if awaitUsable(context.Background()) == nil {
			j.compete()
		}
	})
}

// job is one call of Start.
type job struct {
	node     hearsay.AnyNode
	name     string
	schedule Schedule
	run      Func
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

// compete asks for the lock until the node ends.
func (j *job) compete() {
	ctx := context.Background()
	group := nodeapi.Quorum(nodeapi.Of(j.node).Host)
	for j.node.Err() == nil {
		_ = group.Hold(ctx, Prefix+j.name, locks.Options{}, j.lead) // it returns at a drain, which the program can take back
		sleep(ctx, j.node, time.Second)
	}
}

// lead runs the job whenever it is due, for as long as this member holds the lock.
func (j *job) lead(tenure locks.Tenure, token uint64) error {
	defer j.node.Report(Prefix+j.name, hearsay.Report{})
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
	clock := awaitClock(tenure, j.node, j.clock)
	if !clock.IsChecked {
		return
	}
	if j.last.at.IsZero() && !j.schedule.runsAtOnce() {
		elapsed := nodeapi.Of(j.node).Elapsed()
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
		sleep(tenure, j.node, lastRetry)
	case due.IsZero():
		j.report(due)
		sleep(tenure, j.node, longestSleep)
	case due.After(now):
		j.report(due)
		sleep(tenure, j.node, min(due.Sub(now), longestSleep))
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
	j.reportFailure(j.node.Now().Add(j.retry))
	sleep(tenure, j.node, j.retry)
	j.retry = min(2*j.retry, lastRetry, cmp.Or(period, lastRetry))
}

// runOnce makes an error of a panic, which would otherwise end one member after another as the job fails over.
func (j *job) runOnce(ctx context.Context, due time.Time, token uint64) (err error) {
	if hearsay.RuntimeOf(j.node).Simulated() {
		return j.run(ctx, due, token) // a panic fails the test
	}
	defer func() {
		if cause := recover(); cause != nil {
			j.node.Logger().Error("job panicked", "job", j.name, "stack", string(debug.Stack()))
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	return j.run(ctx, due, token)
}

// awaitClock returns the cluster time. If that is unchecked, it has waited for a while, so the caller can ask again.
func awaitClock(ctx context.Context, node hearsay.AnyNode, clock *clustertime.Clock) clustertime.Time {
	_ = clock.AwaitCheck(ctx)
	now := clock.Now()
	if !now.IsChecked {
		sleep(ctx, node, time.Second)
	}
	return now
}

// sleep waits for a time, or until ctx or the node ends.
func sleep(ctx context.Context, node hearsay.AnyNode, d time.Duration) {
	ctx, cancel := node.WithTimeout(ctx, d)
	defer cancel()
	_ = node.WaitSignal(ctx, nil)
}
