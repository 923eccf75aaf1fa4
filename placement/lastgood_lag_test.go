package placement_test

import (
	"context"
	"iter"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// starvedNode stands for a host on which the goroutine of a placement does not get to run.
type starvedNode struct{ hearsay.AnyNode }

func (n starvedNode) Views(ctx context.Context) iter.Seq[*hearsay.View] {
	return func(func(*hearsay.View) bool) { _ = n.WaitSignal(ctx, nil) }
}

func TestLastGoodTableIsAsNewAsTheView(t *testing.T) {
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		var shards *placement.Shards
		c, err := sim.New(sim.Options{Nodes: 3, Seed: seed, Main: func(n *sim.Node) (err error) {
			shards, err = placement.Start(starvedNode{n}, placement.Config{Shards: 1})
			return err
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.Run(10 * time.Second); err != nil {
			t.Fatal(err)
		}
		if members := shards.LastGoodTable().Members(); len(members) != 3 {
			t.Errorf("the table has %v", members)
		}
	})
}
