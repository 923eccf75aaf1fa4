package app_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// midnight is when each simulation begins.
var midnight = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// dailyAt returns a schedule that takes the day from its argument's own zone, as a careless program would.
func dailyAt(sinceMidnight time.Duration) func(time.Time) time.Time {
	return func(after time.Time) time.Time {
		due := time.Date(after.Year(), after.Month(), after.Day(), 0, 0, 0, 0, after.Location()).Add(sinceMidnight)
		if due.After(after) {
			return due
		}
		return due.Add(day)
	}
}

func simulateCalendar(t *testing.T, next func(time.Time) time.Time, work func(context.Context, *app.App) error) *jobCluster {
	return simulateJobWith(t, func(a *app.App, run jobFunc) error { return a.JobAt("report", next, ignoreDue(run)) }, work)
}

func ignoreDue(run jobFunc) func(context.Context, time.Time, uint64) error {
	return func(ctx context.Context, _ time.Time, token uint64) error { return run(ctx, token) }
}

// holder returns the member that holds the job, and its report.
func (c *jobCluster) holder() (*sim.Node, hearsay.Report) {
	for _, n := range c.Nodes() {
		if report, ok := nodecore.Of(n).Reports()["job/report"]; ok {
			return n, report
		}
	}
	return nil, hearsay.Report{}
}

// wantGauge takes the zero time for a gauge that must be absent.
func (c *jobCluster) wantGauge(name string, want time.Time) {
	c.t.Helper()
	_, report := c.holder()
	got, isPresent := report.Gauges[name]
	if isPresent == want.IsZero() || isPresent && int64(got) != want.Unix() {
		c.t.Errorf("the gauges are %v, want %s at %v (%d)", report.Gauges, name, want, want.Unix())
	}
}

func (c *jobCluster) wantFinding(kind, problem string) {
	c.t.Helper()
	_, report := c.holder()
	if len(report.Findings) != 1 || report.Findings[0].Kind != kind || !strings.Contains(report.Findings[0].Problem, problem) {
		c.t.Errorf("the findings are %v, want %s with %q", report.Findings, kind, problem)
	}
}

const (
	lastRun = "last_run_timestamp_seconds"
	nextRun = "next_run_timestamp_seconds"
)

func TestSimulatedCalendarRunsOnceForEachDueTime(t *testing.T) {
	c := simulateCalendar(t, dailyAt(2*time.Minute), succeed)
	due := midnight.Add(2 * time.Minute)
	c.wantRuns(0, "at first")
	c.wantGauge(lastRun, time.Time{})
	c.wantGauge(nextRun, due)
	c.wantRuns(1, "after the due time")
	c.wantGauge(lastRun, due)
	c.wantGauge(nextRun, due.Add(day))
	c.Node(c.runners[0]).CutOff(30 * time.Second)
	c.wantRuns(1, "after a failover")
	c.cutPower(time.Minute)
	c.wantRuns(1, "after a power cut")
	c.cutPower(5 * day)
	c.wantRuns(2, "after five missed days")
	c.wantGauge(nextRun, due.Add(6*day))
}

func TestSimulatedCalendarMakesUpForItsFirstDueTime(t *testing.T) {
	t.Run("power cut", func(t *testing.T) {
		c := simulateCalendar(t, dailyAt(time.Hour), succeed)
		c.wantRuns(0, "at first")
		c.cutPower(2 * time.Hour)
		c.wantRuns(1, "after the power cut")
	})
	t.Run("failover", func(t *testing.T) {
		c := simulateCalendar(t, dailyAt(time.Minute), succeed)
		c.pass(time.Minute - time.Second - c.Now())
		holder, _ := c.holder()
		holder.Crash()
		c.wantRuns(1, "after the failover")
	})
	t.Run("wait for the quorum", func(t *testing.T) {
		simulateCalendar(t, dailyAt(time.Millisecond), succeed).wantRuns(1, "once the quorum has formed")
	})
}

func TestSimulatedCalendarIsNotRepeatedByAClockThatIsBehind(t *testing.T) {
	c := simulateCalendar(t, dailyAt(time.Minute), succeed)
	c.pass(time.Minute + time.Second - c.Now())
	holder, _ := c.holder()
	for _, n := range c.Nodes() {
		if n != holder {
			n.ShiftClock(-55 * time.Second)
		}
	}
	holder.Leave()
	c.pass(time.Minute)
	c.wantRuns(1, "after the due time of the next holder")
	c.wantGauge(lastRun, midnight.Add(time.Minute))
}

func TestSimulatedCalendarIsNotRepeatedByABootBeforeTheClockIsSet(t *testing.T) {
	for _, behind := range []time.Duration{5 * time.Minute, 1000 * time.Hour} {
		c := simulateCalendar(t, dailyAt(time.Minute), succeed)
		c.pass(2 * time.Minute)
		for _, n := range c.Nodes() {
			n.ShiftClock(-behind)
		}
		c.cutPower(time.Second)
		c.wantRuns(1, "with clocks that are behind")
		c.shiftClocks(behind)
		c.wantRuns(1, "with right clocks")
		c.wantGauge(lastRun, midnight.Add(time.Minute))
	}
}

func TestSimulatedCalendarGivesEachAttemptItsDueTime(t *testing.T) {
	var dues []time.Time
	c := &jobCluster{t: t}
	c.Cluster = apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, func(a *app.App) (http.Handler, error) {
		return nil, a.JobAt("report", dailyAt(time.Hour), func(ctx context.Context, due time.Time, _ uint64) error {
			switch dues = append(dues, due); len(dues) {
			case 1:
				return errors.New("a failure")
			case 2:
				c.Node(a.ID()).CutOff(30 * time.Second)
				return a.WaitSignal(ctx, nil)
			}
			return nil
		})
	})
	c.pass(time.Minute)
	c.cutPower(3 * day)
	c.pass(2 * time.Minute)
	c.cutPower(time.Hour)
	c.pass(time.Minute)
	first := midnight.Add(time.Hour)
	if want := []time.Time{first, first, first, first.Add(3 * day)}; !slices.Equal(dues, want) {
		t.Errorf("got %v, want %v", dues, want)
	}
}

func TestSimulatedCalendarIsNotHeldUpByAClockThatWasAhead(t *testing.T) {
	c := simulateCalendar(t, dailyAt(time.Hour), succeed)
	c.shiftClocks(365 * day)
	c.wantRuns(1, "with wrong clocks")
	c.shiftClocks(-365 * day)
	c.wantRuns(1, "with right clocks")
	c.cutPower(time.Hour)
	c.wantRuns(2, "after the due time")
}

func TestSimulatedJobCountsFromItsLastRunAfterAChangeOfSchedule(t *testing.T) {
	var next func(time.Time) time.Time
	startJob := func(a *app.App, run jobFunc) error {
		if next == nil {
			return a.Job("report", day, run)
		}
		return a.JobAt("report", next, ignoreDue(run))
	}
	next = dailyAt(12 * time.Hour)
	c := simulateJobWith(t, startJob, succeed)
	c.wantRuns(0, "on a new calendar")
	for _, release := range []struct {
		name string
		next func(time.Time) time.Time
		runs int
	}{
		{"as a periodic job that has never run", nil, 1},
		{"with a time that is yet to come", dailyAt(12 * time.Hour), 1},
		{"with a time that has passed since the run", dailyAt(2 * time.Hour), 2},
		{"as a periodic job that has run today", nil, 2},
	} {
		next = release.next
		c.cutPower(time.Hour)
		c.wantRuns(release.runs, release.name)
	}
	c.wantGauge(nextRun, midnight.Add(day))
}

func TestSimulatedCalendarRetriesItsOnlyRun(t *testing.T) {
	due := midnight.Add(time.Minute)
	once := func(after time.Time) time.Time {
		if after.Before(due) {
			return due
		}
		return time.Time{}
	}
	failure := errors.New("the mail server is down")
	c := simulateCalendar(t, once, func(context.Context, *app.App) error { return failure })
	c.pass(time.Minute - c.Now())
	c.wantRuns(6, "with waits of 1, 2, 4, 8 and 16 s")
	c.wantFinding("job_failed", "mail server")
	c.wantGauge(nextRun, c.times[5].Add(32*time.Second))
	failure = nil
	c.wantRuns(7, "after the repair")
	c.wantGauge(lastRun, c.times[6])
	c.wantGauge(nextRun, time.Time{})
	if _, report := c.holder(); len(report.Findings) > 0 {
		t.Errorf("the findings are %v", report.Findings)
	}
}

func TestSimulatedCalendarReportsARunThatHangs(t *testing.T) {
	next := func(after time.Time) time.Time { return after.Add(10 * time.Second) }
	c := simulateCalendar(t, next, func(ctx context.Context, a *app.App) error { return a.WaitSignal(ctx, nil) })
	c.wantRuns(1, "while it hangs")
	c.wantFinding("job_overdue", "10s")
	c.wantGauge(nextRun, c.times[0].Add(10*time.Second))
}

func TestSimulatedCalendarReportsABrokenSchedule(t *testing.T) {
	for problem, next := range map[string]func(time.Time) time.Time{
		"which is not later": func(after time.Time) time.Time { return after },
		"it panics":          func(after time.Time) time.Time { return after.In(nil) },
	} {
		c := simulateCalendar(t, next, succeed)
		c.wantRuns(0, problem)
		c.wantFinding("job_failed", problem)
		c.wantGauge(nextRun, time.Time{})
	}
}

func TestSimulatedCalendarGetsUTCAndRunsAtMostOnceASecond(t *testing.T) {
	next := func(after time.Time) time.Time {
		if after.Location() != time.UTC {
			t.Errorf("the schedule gets a time in the zone %v", after.Location())
		}
		return after.Add(time.Millisecond)
	}
	runs := 0
	c := apptest.Simulate(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, func(a *app.App) (http.Handler, error) {
		return nil, a.JobAt("often", next, func(context.Context, time.Time, uint64) error { runs++; return nil })
	})
	for _, process := range []string{"first", "second"} { // the second one reads the record
		runs = 0
		if err := c.Run(10 * time.Second); err != nil || runs == 0 || runs > 11 {
			t.Errorf("the %s process has %d runs in 10 s: %v", process, runs, err)
		}
		c.Node("n0").Restart()
	}
}
