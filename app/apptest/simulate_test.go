package apptest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

var notesMap = sharded.Declare[wire.StringValue]("notes")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func sleep(ctx context.Context, a *app.App, d time.Duration) {
	ctx, cancel := a.WithTimeout(ctx, d)
	defer cancel()
	_ = a.WaitSignal(ctx, nil)
}

// awaitEnd lets the time of a stop pass, and fails if the member still runs.
func awaitEnd(t *testing.T, c *apptest.Cluster, n *sim.Node) {
	t.Helper()
	must(t, c.Until(func() bool { return !n.Running() }, member.LeaveTimeout))
}

func TestSimulatedStopHasTheOrderOfTheRealOne(t *testing.T) {
	var order []string
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, func(a *app.App) (http.Handler, error) {
		a.OnDrain(func(context.Context) error { order = append(order, "drain"); return nil })
		a.OnStop(func(context.Context) error { order = append(order, "step"); return nil })
		return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			sleep(r.Context(), a, 10*time.Second)
			order = append(order, fmt.Sprint("request ", r.Context().Err()))
		}), nil
	})
	n := c.Node("n0")
	c.At(c.Now()+time.Second, n.Leave)
	c.At(c.Now()+2*time.Second, n.Leave) // a second stop repeats no step
	response := c.Do("n0", httptest.NewRequest("GET", "/", nil))
	awaitEnd(t, c, n)
	if want := []string{"drain", "drain", "request <nil>", "step"}; response.Code != http.StatusOK || !slices.Equal(order, want) {
		t.Errorf("got the status %d and %q, want 200 and %q", response.Code, order, want)
	}
}

// The load balancer sends requests until four seconds after the end of readiness.
func TestSimulatedRolloutFailsNoRequest(t *testing.T) {
	testenv.Slow(t)
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, func(a *app.App) (http.Handler, error) {
		notes, err := app.Map(a, notesMap)
		a.OnStop(func(context.Context) error { sleep(context.Background(), a, 2*time.Second); return nil })
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := notes.Put(r.Context(), r.URL.Path, &wire.StringValue{}, 0); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		}), err
	})
	want := func(n *sim.Node, status int) {
		t.Helper()
		response := c.Do(n.ID(), httptest.NewRequest("PUT", fmt.Sprint("/", c.Now().Milliseconds()), nil))
		if response.Code != status {
			t.Fatalf("%s answers %d %s, want %d", n.ID(), response.Code, response.Body, status)
		}
	}
	for _, n := range c.Nodes() {
		want(n, http.StatusOK)
		n.Leave()
		for noticed := c.Now() + 4*time.Second; c.Now() < noticed; {
			want(n, http.StatusOK)
			must(t, c.Run(250*time.Millisecond))
		}
		awaitEnd(t, c, n)
		want(n, http.StatusBadGateway)
		n.Start()
		must(t, c.Until(func() bool { return hearsay.Ready(n) == nil }, time.Minute))
	}
}

func TestSimulatedStopKeepsItsDeadlineIfEverythingHangs(t *testing.T) {
	var log strings.Builder
	var holder string
	write := errors.New("the last step has not run")
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Log: &log}, func(a *app.App) (http.Handler, error) {
		hang := func(context.Context) error { return a.WaitSignal(context.Background(), nil) }
		notes, err := app.Map(a, notesMap)
		a.OnDrain(hang)
		a.OnStop(func(ctx context.Context) error {
			write = notes.Put(ctx, "last", &wire.StringValue{}, 0)
			return write
		})
		a.OnStop(hang)
		return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _ = hang(r.Context()) }),
			errors.Join(err, a.Job("report", time.Hour, func(ctx context.Context, _ uint64) error {
				holder = a.ID()
				return hang(ctx)
			}))
	})
	must(t, c.Until(func() bool { return holder != "" }, time.Minute))
	n, began := c.Node(holder), c.Now()
	c.At(began+time.Millisecond, n.Leave)
	c.Do(holder, httptest.NewRequest("GET", "/", nil))
	awaitEnd(t, c, n)
	if took := c.Now() - began; took > member.LeaveTimeout || n.Running() || write != nil || holder != n.ID() {
		t.Errorf("after %v, running is %v, the last step has the result %v, and %s has the job", took, n.Running(), write, holder)
	}
	must(t, c.Run(time.Second))
	_, failure, _ := strings.Cut(log.String(), "the stop has failed")
	failure, _, _ = strings.Cut(failure, "\n")
	for text, isWanted := range map[string]bool{"a step of OnStop has not": true, "job/report": true, "sharded": false, "confirm": false} {
		if strings.Contains(failure, text) != isWanted {
			t.Errorf("the failure is %q, and the presence of %q should be %v", failure, text, isWanted)
		}
	}
}

func TestSimulatedLeaveAndWaitReturnsTheErrorOfAStep(t *testing.T) {
	failure := errors.New("the buffer was not saved")
	c := apptest.Simulate(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, func(a *app.App) (http.Handler, error) {
		a.OnStop(func(context.Context) error { return failure })
		return nil, nil
	})
	var result error
	n := c.Node("n0")
	n.Go(func() { result = n.LeaveAndWait(n.Context(time.Minute)) })
	must(t, c.Until(func() bool { return errors.Is(result, failure) }, time.Minute))
}
