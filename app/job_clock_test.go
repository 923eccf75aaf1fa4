package app_test

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestSimulatedCalendarOutlastsTheWrongClockOfItsHolder(t *testing.T) {
	const period = time.Minute
	for _, shift := range []time.Duration{-5 * time.Minute, 2 * time.Hour} {
		var dues []time.Duration
		c := &jobCluster{t: t}
		c.Cluster = apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, func(a *app.App) (http.Handler, error) {
			next := func(after time.Time) time.Time { return after.Truncate(period).Add(period) }
			return nil, a.JobAt("report", next, func(_ context.Context, due time.Time, _ uint64) error {
				dues = append(dues, due.Sub(midnight)/period)
				if late := c.Now() - due.Sub(midnight); late.Abs() > time.Second {
					t.Errorf("with a clock that is off by %v, the run of %v begins at %v", shift, due, c.Now())
				}
				return nil
			})
		})
		c.pass(period + period/2 - c.Now())
		holder, _ := c.holder()
		holder.ShiftClock(shift)
		c.pass(2 * period)
		holder.ShiftClock(-shift)
		c.pass(2 * period)
		if want := []time.Duration{1, 2, 3, 4, 5}; !slices.Equal(dues, want) {
			t.Errorf("with a clock that is off by %v, the runs are those of the minutes %d", shift, dues)
		}
	}
}

// Each member holds the job at some time, and the one with the wrong clock also starts with it.
func TestSimulatedJobsDoNotRunEarlyInARolloutWithOneWrongClock(t *testing.T) {
	testenv.Slow(t)
	for _, shift := range []time.Duration{-3 * day, 3 * day} {
		periodic, calendar := simulateJob(t, day, succeed), simulateCalendar(t, dailyAt(0), succeed)
		for runs, c := range []*jobCluster{calendar, periodic} {
			c.wantRuns(runs, "at first")
			c.Node("n1").ShiftClock(shift)
			for _, id := range []string{"n1", "n0", "n2", "n0", "n2"} {
				c.Node(id).CrashFor(15 * time.Second)
				c.wantRuns(runs, "after a restart of "+id)
			}
		}
	}
}

func TestSimulatedNewCalendarDoesNotCountFromAWrongClock(t *testing.T) {
	for _, shift := range []time.Duration{-time.Hour, time.Hour} {
		hasJob := false
		c := simulateJobWith(t, func(a *app.App, run jobFunc) error {
			if !hasJob {
				return nil
			}
			return a.JobAt("report", dailyAt(2*time.Minute), ignoreDue(run))
		}, succeed)
		hasJob = true
		c.Node("n1").ShiftClock(shift)
		c.Node("n1").Restart()
		c.wantRuns(0, "before the due time")
		c.wantRuns(1, "after it")
	}
}
