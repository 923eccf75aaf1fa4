package app_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

const day = 24 * time.Hour

// jobCluster runs one job on three simulated members.
type jobCluster struct {
	*apptest.Cluster
	t *testing.T
	// runners has the member of each run that has begun, and times its time.
	runners []string
	times   []time.Time
	// log is the event log of the simulation.
	log strings.Builder
}

type jobFunc = func(context.Context, uint64) error

func simulateJob(t *testing.T, period time.Duration, work func(context.Context, *app.App) error) *jobCluster {
	return simulateJobWith(t, func(a *app.App, run jobFunc) error { return a.Job("report", period, run) }, work)
}

func simulateJobWith(t *testing.T, startJob func(*app.App, jobFunc) error, work func(context.Context, *app.App) error) *jobCluster {
	c := &jobCluster{t: t}
	c.Cluster = apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Log: &c.log}, func(a *app.App) (http.Handler, error) {
		return nil, startJob(a, func(ctx context.Context, _ uint64) error {
			c.runners = append(c.runners, a.ID())
			c.times = append(c.times, a.Now())
			return work(ctx, a)
		})
	})
	return c
}

func succeed(context.Context, *app.App) error { return nil }

func (c *jobCluster) pass(d time.Duration) {
	c.t.Helper()
	if err := c.Run(d); err != nil {
		c.t.Fatal(err)
	}
}

// wantRuns lets a minute pass, which outlasts a failover.
func (c *jobCluster) wantRuns(count int, when string) {
	c.t.Helper()
	c.pass(time.Minute)
	if len(c.runners) != count {
		c.t.Fatalf("%s, the job has run on %v, want %d runs", when, c.runners, count)
	}
}

func (c *jobCluster) cutPower(d time.Duration) {
	for _, n := range c.Nodes() {
		n.CrashFor(d)
	}
	c.pass(d)
}

// shiftClocks steps all wall clocks, and gives the job the time to notice.
func (c *jobCluster) shiftClocks(by time.Duration) {
	for _, n := range c.Nodes() {
		n.ShiftClock(by)
	}
	c.pass(time.Minute)
}

func TestSimulatedJobRemembersItsLastRun(t *testing.T) {
	c := simulateJob(t, day, succeed)
	c.wantRuns(1, "at first")
	c.Node(c.runners[0]).CutOff(30 * time.Second)
	c.wantRuns(1, "after a failover")
	c.cutPower(time.Minute)
	c.wantRuns(1, "after a power cut")
	c.cutPower(5 * day)
	c.wantRuns(2, "after five missed days")
	c.shiftClocks(day)
	c.wantRuns(3, "after a step of the clocks")
}

func TestSimulatedJobRunsAtTheBeginningOfEachPeriod(t *testing.T) {
	c := simulateJob(t, time.Minute, succeed)
	c.pass(4 * time.Minute)
	if len(c.times) < 4 {
		t.Fatalf("runs at %v", c.times)
	}
	for i, at := range c.times[1:] {
		due := c.times[i].Truncate(time.Minute).Add(time.Minute)
		if at.Before(due) || at.Sub(due) > time.Second {
			t.Errorf("run at %v, want %v", at, due)
		}
	}
}

func TestSimulatedJobIsNotHeldUpByAClockThatWasAhead(t *testing.T) {
	c := simulateJob(t, day, succeed)
	c.wantRuns(1, "at first")
	c.shiftClocks(365 * day)
	c.wantRuns(2, "with wrong clocks")
	c.shiftClocks(-364 * day)
	c.wantRuns(3, "on the next day, with right clocks")
}

func TestSimulatedJobIsRepeatedAfterAnInterruption(t *testing.T) {
	for name, interrupt := range map[string]func(*sim.Node){
		"crash":     (*sim.Node).Crash,
		"partition": func(n *sim.Node) { n.CutOff(time.Hour) },
		"drain":     func(n *sim.Node) { n.Go(func() { _ = n.Drain(n.Context(time.Minute)) }) },
	} {
		t.Run(name, func(t *testing.T) {
			c := simulateJob(t, day, func(ctx context.Context, a *app.App) error {
				_ = a.WaitSignal(ctx, nil)
				return nil
			})
			c.wantRuns(1, "at first")
			interrupt(c.Node(c.runners[0]))
			c.wantRuns(2, "after the interruption")
		})
	}
}

func TestSimulatedJobIsReportedAndRetriedUntilItSucceeds(t *testing.T) {
	failure := errors.New("the mail server is down")
	c := simulateJob(t, day, func(context.Context, *app.App) error { return failure })
	isReported := func() bool {
		findings, _ := c.Node(c.runners[0]).Findings()
		return slices.ContainsFunc(findings, func(f hearsay.Finding) bool {
			return f.Kind == "job_failed" && strings.Contains(f.Problem, "mail server")
		})
	}
	c.wantRuns(6, "with waits of 1, 2, 4, 8 and 16 s")
	if !isReported() {
		t.Error("the failure is not reported")
	}
	failure = nil
	c.wantRuns(7, "after the repair")
	if isReported() {
		t.Error("the failure is still reported")
	}
}

func TestSimulatedJobThatHangsIsReported(t *testing.T) {
	c := simulateJob(t, 10*time.Second, func(ctx context.Context, a *app.App) error { return a.WaitSignal(ctx, nil) })
	c.wantRuns(1, "while it hangs")
	findings, _ := c.Node(c.runners[0]).Findings()
	if len(findings) != 1 || findings[0].Kind != "job_overdue" {
		t.Errorf("the findings are %v", findings)
	}
	if log := c.log.String(); !strings.Contains(log, "job overdue") || !strings.Contains(log, "finding=job_overdue") {
		t.Error("the member has not logged it")
	}
}

func TestSimulatedJobRefusesMistakes(t *testing.T) {
	apptest.Simulate(t, sim.Options{Nodes: 1}, func(a *app.App) (http.Handler, error) {
		run := func(context.Context, uint64) error { return nil }
		first := a.Job("first", day, run)
		for want, err := range map[string]error{
			"started already":    a.Job("first", day, run),
			"name is invalid":    a.Job("", day, run),
			"the period is 24ns": a.Job("second", 24, run),
			"function is nil":    a.Job("third", day, nil),
			"schedule is nil":    a.JobAt("fourth", nil, ignoreDue(run)),
		} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		return nil, first
	})
}
