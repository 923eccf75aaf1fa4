package app

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// This file shows a job to operators, in the log, the findings and the metrics of the member that holds its lock.

// report replaces the job's findings, and publishes when it last ran.
func (j *job) report(findings ...hearsay.Finding) {
	report := hearsay.Report{Findings: findings}
	if !j.last.IsZero() {
		report.Gauges = map[string]float64{"last_run_timestamp_seconds": float64(j.last.Unix())}
	}
	j.app.Report(jobPrefix+j.name, report)
}

func (j *job) reportSuccess() {
	level := slog.LevelInfo
	if j.period < time.Minute {
		level = slog.LevelDebug
	}
	j.app.Logger().Log(context.Background(), level, "job done", "job", j.name, "took", j.app.Now().Sub(j.last))
	j.report()
}

func (j *job) reportFailure(failure error) {
	j.app.Logger().Warn("job failed, and will be retried", "job", j.name, "error", failure)
	j.report(hearsay.Finding{
		Kind:    "job_failed",
		Problem: fmt.Sprintf("the job %q has failed: %.400s", j.name, failure.Error()),
		Remedy:  "remove the cause, which the member's log has in full; the job is retried until it succeeds",
	})
}

// watchRun reports a run that outlasts its period. Once end has returned, it reports nothing.
func (j *job) watchRun() (end func()) {
	var outcome sync.Once // either the report or the end
	stop := j.app.After(j.period, func() {
		outcome.Do(func() {
			j.app.Logger().Warn("job overdue: its run has outlasted its period", "job", j.name, "period", j.period)
			j.report(hearsay.Finding{
				Kind:    "job_overdue",
				Problem: fmt.Sprintf("the job %q has been running for longer than its period of %v", j.name, j.period),
				Remedy:  "if it hangs, restart this member, and give the job's work a timeout; otherwise choose a longer period",
			})
		})
	})
	return func() {
		stop()
		outcome.Do(func() {})
	}
}
