//lint:file-ignore SA1019 these are the tests of the deprecated functions

package placement_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// fewest has only the methods of placement.Node.
type fewest struct{ placement.Node }

func TestNewAcceptsANodeWithoutOptionalMethods(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
		if err != nil {
			t.Fatal(err)
		}
		node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: "a", Cluster: "test", Seed: testnode.Seed(t), Transport: memory.Config{Network: network}})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Close()
		replica, err := hearsay.Open(node, placement.NewReplica())
		if err != nil {
			t.Fatal(err)
		}
		shards, err := placement.New(fewest{node}, replica, placement.Config{Shards: 4})
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Second, shards.Update)
		if err := shards.WaitSettled(t.Context()); err != nil || shards.Holds(nil) || shards.Owner(nil) != "a" || shards.NearestOwner(nil) != "a" {
			t.Errorf("the owner is %q: %v", shards.Owner(nil), err)
		}
		time.Sleep(time.Minute)
		if err := shards.Stop(t.Context()); err == nil || node.Err() != nil || shards.Holds(nil) {
			t.Errorf("without contact, the node holds a shard, or Stop returns %v", err)
		}
	})
}

// passesOn is a wrapper that passes on what a placement used of a simulated node, but is no hearsay.AnyNode.
type passesOn struct {
	simulated
}

type simulated interface {
	placement.Node
	Now() time.Time
	Go(func())
	Await(context.Context, func() bool) error
	Contact() hearsay.Contact
	SetHealth(hearsay.Health) error
	WaitConverged(context.Context) (hearsay.Converged, error)
	LeaveAndWait(context.Context) error
}

func TestDeprecatedFunctionsWorkBesideStart(t *testing.T) {
	h, changes := &holders{t: t, shards: map[string]*placement.Shards{}, last: make([]holder, 16)}, 0
	config := placement.Config{Shards: 16}
	var err error
	h.Cluster, err = sim.New(sim.Options{Nodes: 3, Seed: testenv.Seed(1), Main: func(n *sim.Node) error {
		replica, err := sim.Open(n, placement.NewReplica())
		switch {
		case err != nil:
		case n.ID() == "n0":
			h.shards["n0"], err = placement.New(passesOn{n}, replica, config)
			n.Every(10*time.Millisecond, h.shards["n0"].Update)
		case n.ID() == "n1":
			h.shards["n1"], err = placementtest.Open(n, replica, config, func(placement.Change) { changes++ })
		default:
			h.shards["n2"], err = placement.Start(n, config)
		}
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	h.Always("one holder", h.check)
	h.await(10*time.Second, "start", func() bool { return h.areAllHeld() && min(h.held("n0"), h.held("n1"), h.held("n2")) > 0 })
	stopped := errors.New("Stop has not returned")
	h.Node("n0").Go(func() { stopped = h.shards["n0"].Stop(t.Context()) })
	h.await(10*time.Second, "stop", func() bool { return stopped == nil && h.areAllHeld() })
	if h.Node("n0").Running() || changes < 16 {
		t.Errorf("n0 still runs, or n1 has seen only %d changes", changes)
	}
}
