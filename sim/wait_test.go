package sim_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestWaitJoinedReturnsWithMembers(t *testing.T) {
	results := map[string]int{}
	main := func(n *sim.Node) error {
		n.Go(func() {
			if err := n.WaitJoined(t.Context()); err != nil {
				t.Error(err)
			}
			results[n.ID()] = n.View().Len()
		})
		return nil
	}
	c := start(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Main: main, StartSpread: 5 * time.Second})
	c.Add("late")
	until(t, c, func() bool { return results["late"] != 0 }, 10*time.Second)
	if results["late"] != 4 {
		t.Errorf("a new member sees %d members when it has joined", results["late"])
	}
	c.Cut(nil, c.Add("alone"))
	c.Node("alone").Go(func() {
		n := c.Node("alone")
		err := n.WaitJoined(n.Context(time.Minute))
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, hearsay.ErrClosed) {
			t.Errorf("without contact, WaitJoined returns %v", err)
		}
		results["alone"] = 1
	})
	until(t, c, func() bool { return results["alone"] != 0 }, 2*time.Minute)
}

func TestWaitConvergedMeansThatAllHaveChange(t *testing.T) {
	sim.Seeds(t, 5, func(t *testing.T, seed uint64) {
		c := start(t, sim.Options{Nodes: 8, Seed: seed})
		calls := 0
		for _, n := range c.Nodes()[:2] {
			n.Go(func() {
				if err := n.SetHealth(hearsay.HealthDegraded); err != nil {
					t.Error(err)
				}
				converged, err := n.WaitConverged(t.Context())
				if err != nil || converged.Members != 8 || converged.Hash != n.View().Hash {
					t.Errorf("got %+v, %v", converged, err)
				}
				for _, other := range c.Nodes() {
					if m, _ := other.View().Get(n.ID()); m.Health != hearsay.HealthDegraded {
						t.Errorf("%v shows %v as %v", other, n, m.Health)
					}
				}
				calls++
			})
		}
		until(t, c, func() bool { return calls == 2 }, 10*time.Second)
		n := c.Node("n0")
		c.Node("n7").Pause(time.Minute)
		n.Go(func() {
			if _, err := n.WaitConverged(n.Context(time.Second)); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("while a member is paused: %v", err)
			}
			calls++
		})
		until(t, c, func() bool { return calls == 3 }, 2*time.Second)
	})
}

func TestLeaveAndWaitReturnsWhatOthersKnow(t *testing.T) {
	c := start(t, sim.Options{Nodes: 6, Seed: testenv.Seed(1)})
	results := map[string]error{}
	leave := func(n *sim.Node, ctx context.Context) {
		n.Go(func() { results[n.ID()] = n.LeaveAndWait(ctx) })
		until(t, c, func() bool { _, ok := results[n.ID()]; return ok && !n.Running() }, 10*time.Second)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	leave(c.Node("n1"), t.Context())
	if err := results["n1"]; err != nil {
		t.Error(err)
	}
	leave(c.Node("n2"), ended) // the announcement is sent, and may be confirmed by then
	if err := results["n2"]; err != nil && !errors.Is(err, hearsay.ErrLeaveUnconfirmed) {
		t.Error(err)
	}
	run(t, c, time.Second)
	for _, id := range []string{"n1", "n2"} {
		if status := statusAt(c.Node("n0"), id); status != hearsay.StatusRemoved {
			t.Errorf("n0 shows %s as %v", id, status)
		}
	}
	for _, test := range []struct {
		id      string
		timeout time.Duration
		isEarly bool
	}{{"n3", time.Hour, false}, {"n4", time.Second, true}} {
		n := c.Node(test.id)
		c.Cut(n, nil)
		from := c.Now()
		leave(n, n.Context(test.timeout))
		err, elapsed := results[test.id], c.Now()-from
		if !errors.Is(err, hearsay.ErrLeaveUnconfirmed) || errors.Is(err, context.DeadlineExceeded) != test.isEarly || elapsed < 2*time.Second != test.isEarly {
			t.Errorf("%s is cut off: got %v after %v", n, err, elapsed)
		}
	}
	n := c.Node("n5")
	n.Go(func() {
		errs := []error{n.LeaveAndWait(t.Context()), n.LeaveAndWait(t.Context()), n.WaitJoined(t.Context())}
		if errs[0] != nil || !errors.Is(errs[1], hearsay.ErrLeft) || slices.Contains(errs[1:], nil) {
			t.Errorf("got %v", errs)
		}
		results["n5"] = nil
	})
	until(t, c, func() bool { _, ok := results["n5"]; return ok }, 10*time.Second)
}
