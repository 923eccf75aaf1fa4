package main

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

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDailyTakesTheNextHourForASkippedOne(t *testing.T) {
	for name, want := range map[string]string{"America/New_York": "2027-03-14 03:30", "America/Havana": "2027-03-14 01:30"} {
		zone, err := time.LoadLocation(name)
		must(t, err)
		later, err := time.ParseInLocation("2006-01-02 15:04", want, zone)
		must(t, err)
		next := daily(later.Hour()-1, 30, zone)
		if got := next(later.Add(-12 * time.Hour)); !got.Equal(later) || next(got).Sub(got) != 23*time.Hour {
			t.Errorf("in %s, the runs are at %v and %v", name, got, next(got))
		}
	}
}

// In 2000, summer time began on 26 March and ended on 29 October, both at 01:00 UTC.
func TestSimulatedNightlyJobsRunOnceADayAcrossSummerTime(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	must(t, err)
	for eve, want := range map[time.Time][]string{
		time.Date(2000, 3, 25, 0, 0, 0, 0, time.UTC): {
			"02:30 on 25 at 02:30 CET", "03:30 on 25 at 03:30 CET", "02:30 on 26 at 03:30 CEST", "03:30 on 26 at 03:30 CEST",
		},
		time.Date(2000, 10, 28, 0, 0, 0, 0, time.UTC): {
			"02:30 on 28 at 02:30 CEST", "03:30 on 28 at 03:30 CEST", "02:30 on 29 at 02:30 CET", "03:30 on 29 at 03:30 CET",
		},
	} {
		var runs []string
		isDeployed := false
		c := apptest.Simulate(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, func(a *app.App) (http.Handler, error) {
			if !isDeployed {
				return nil, nil
			}
			note := func(job string) func(context.Context, time.Time, uint64) error {
				return func(context.Context, time.Time, uint64) error {
					runs = append(runs, job+a.Now().In(berlin).Format(" on 2 at 15:04 MST"))
					return nil
				}
			}
			must(t, a.JobAt("earlier", daily(2, 30, berlin), note("02:30")))
			return nil, startReport(a, note("03:30"))
		})
		n := c.Node("n0")
		// A restart shortly before each half past of both nights shows the jobs every time that could be due.
		for _, hour := range []time.Duration{0, 1, 2, 3, 24, 25, 26, 27} {
			isDeployed = true
			downtime := eve.Add(hour*time.Hour + 29*time.Minute).Sub(n.Now())
			n.CrashFor(downtime)
			must(t, c.Run(downtime+90*time.Second))
		}
		slices.Sort(runs)
		slices.Sort(want)
		if !slices.Equal(runs, want) {
			t.Errorf("got %q, want %q", runs, want)
		}
	}
}
