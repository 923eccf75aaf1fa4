package placement_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestLeaveWaitsForAHandover(t *testing.T) {
	const handover = 5 * time.Second // no owner calls SetReady
	for limit, want := range map[time.Duration]error{time.Minute: nil, time.Second: context.DeadlineExceeded} {
		h := startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, placement.Config{Shards: 1, Handover: handover}, nil)
		h.await(time.Minute, "start", h.areAllHeld)
		h.run(3 * handover)
		n := h.Node(h.shards["n0"].Owner(nil))
		var err error
		hasLeft := false
		n.Go(func() { err, hasLeft = n.LeaveAndWait(n.Context(limit)), true })
		if took := h.await(time.Minute, "leave", func() bool { return hasLeft }); took < min(limit, handover) || !errors.Is(err, want) {
			t.Errorf("with a limit of %v, Leave returns %v after %v", limit, err, took)
		}
	}
}

func TestLeaveWaitsForPromises(t *testing.T) {
	h := startHolders(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, placement.Config{Shards: 4}, nil)
	h.await(time.Minute, "start", h.areAllHeld)
	h.run(5 * time.Second)
	n := h.Node(h.last[0].id)
	_, promised := h.shards[n.ID()].Promise(0)
	n.Go(func() { _ = n.LeaveAndWait(n.Context(time.Nanosecond)) })
	if took := h.await(time.Minute, "next holder", func() bool { return h.last[0].id != n.ID() }); promised == 0 || took < promised {
		t.Errorf("another member holds the shard %v after a promise for %v", took, promised)
	}
}

func TestHandoverToAMemberThatHasOnlyJoined(t *testing.T) {
	const startTime, handover = 5 * time.Second, 3 * time.Second // no owner calls SetReady
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1), Main: func(n *sim.Node) error {
		n.After(startTime, func() {
			_, err := placement.Start(n, placement.Config{Shards: 1, Handover: handover})
			must(err)
		})
		return nil
	}})
	must(err)
	defer c.Close()
	must(c.Run(time.Minute))
	old, next := c.Nodes()[0], c.Add("next")
	must(c.Until(next.Joined, time.Minute))
	old.Go(func() { err = old.LeaveAndWait(old.Context(time.Minute)) })
	must(c.Run(startTime + handover/2))
	if !old.Running() || hearsay.Ready(next) == nil {
		t.Errorf("during the handover, the old member runs: %v; Ready of the next one returns %v", old.Running(), hearsay.Ready(next))
	}
	must(c.Until(func() bool { return !old.Running() }, time.Minute))
	must(errors.Join(err, hearsay.Ready(next)))
}
