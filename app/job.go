package app

import (
	"context"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/operate/jobs"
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
	var work jobs.Func
	if run != nil {
		work = func(ctx context.Context, _ time.Time, token uint64) error { return run(ctx, token) }
	}
	return a.startJob(name, jobs.Every(period), work)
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
	return a.startJob(name, jobs.At(next), run)
}

func (a *App) startJob(name string, when jobs.Schedule, run jobs.Func) error {
	config := jobs.Config{Name: name, Schedule: when, Run: run}
	if err := a.admitJob(config); err != nil {
		a.Logger().Error("job not started", "job", name, "error", err) // nothing else would show an ignored result
		return fmt.Errorf("app: job %.64q: %w", name, err)
	}
	jobs.Start(a, config, member.Of(a).WaitUsable)
	return nil
}

func (a *App) admitJob(config jobs.Config) error {
	if err := config.Check(); err != nil {
		return err
	}
	if a.Quorum == nil {
		return errNoQuorum
	}
	return member.Of(a).Reserve(jobs.Prefix + config.Name)
}
