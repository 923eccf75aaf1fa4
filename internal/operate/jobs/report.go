package jobs

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
)

// This file shows a job to operators, in the log, the findings and the metrics of the member that holds its lock.

// The kinds of findings.
const (
	findingJobFailed  = "job_failed"
	findingJobOverdue = "job_overdue"
)

// report replaces the job's findings, and publishes when it last ran and when it runs next. next is zero if it does not.
func (j *job) report(next time.Time, findings ...hearsay.Finding) {
	gauges := make(map[string]float64)
	if j.last.isRun {
		gauges["last_run_timestamp_seconds"] = float64(j.last.at.Unix())
	}
	if !next.IsZero() {
		gauges["next_run_timestamp_seconds"] = float64(next.Unix())
	}
	for i := range findings {
		findings[i].Subject = diagnosis.Named(diagnosis.OfJob, j.name)
	}
	j.node.Report(Prefix+j.name, hearsay.Report{Findings: findings, Gauges: gauges})
}

func (j *job) logSuccess(period time.Duration) {
	level := slog.LevelInfo
	if period > 0 && period < time.Minute {
		level = slog.LevelDebug
	}
	j.node.Logger().Log(context.Background(), level, "job done", "job", j.name, "took", j.node.Now().Sub(j.last.at))
}

func (j *job) reportFailure(retryAt time.Time) {
	j.node.Logger().Warn("job failed, and will be retried", "job", j.name, "error", j.failure, "finding", findingJobFailed)
	j.report(retryAt, j.failureFindings()...)
}

// failureFindings returns nothing unless the last run has failed.
func (j *job) failureFindings() []hearsay.Finding {
	if j.failure == nil {
		return nil
	}
	return []hearsay.Finding{{
		Kind:    findingJobFailed,
		Problem: fmt.Sprintf("the job %q has failed: %.400s", j.name, j.failure.Error()),
		Remedy:  "remove the cause, which the member's log has in full; the job is retried until it succeeds",
	}}
}

func (j *job) reportBrokenSchedule(cause error) {
	j.node.Logger().Warn("job cannot run, because its schedule has failed", "job", j.name, "error", cause,
		"finding", findingJobFailed)
	j.report(time.Time{}, hearsay.Finding{
		Kind:    findingJobFailed,
		Problem: fmt.Sprintf("the job %q has failed: its schedule is broken: %.400s", j.name, cause.Error()),
		Remedy:  "correct the function that the program gives to JobAt; the job does not run until then",
	})
}

// reportRun reports a run that begins, and again if it outlasts a period above 0. Once end has returned, it reports nothing.
func (j *job) reportRun(next time.Time, period time.Duration) (end func()) {
	j.report(next, j.failureFindings()...)
	if period == 0 {
		return func() {}
	}
	var outcome sync.Once // either the report or the end
	stop := j.node.After(period, func() {
		outcome.Do(func() {
			j.node.Logger().Warn("job overdue: its run has outlasted its period", "job", j.name, "period", period,
				"finding", findingJobOverdue)
			j.report(next, hearsay.Finding{
				Kind:    findingJobOverdue,
				Problem: fmt.Sprintf("the job %q has been running for longer than its period of %v", j.name, period),
				Remedy:  "if it hangs, restart this member, and give the job's work a timeout; otherwise choose a longer period",
			})
		})
	})
	return func() {
		stop()
		outcome.Do(func() {})
	}
}
