package placementtest_test

import (
	"context"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
	"github.com/hearsay-gossip/hearsay/sim"
)

// This test splits a cluster while a service follows its shards.
func Example() {
	var rule placementtest.OneOwner
	owned := map[string]int{} // the number of shards for which each node is the first owner
	serve := func(n *sim.Node) error {
		shards, err := placement.Start(n, placement.Config{Shards: 64})
		if err != nil {
			return err
		}
		n.Go(func() {
			for c := range shards.Changes(context.Background()) {
				if len(c.From) > 0 && c.From[0] == n.ID() {
					owned[n.ID()]--
				}
				if len(c.To) > 0 && c.To[0] == n.ID() {
					owned[n.ID()]++
				}
			}
		})
		rule.Add(shards)
		return nil
	}
	cluster, err := sim.New(sim.Options{Nodes: 4, Main: serve})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer cluster.Close()
	cluster.Always("one owner in each epoch", rule.Check)
	cluster.At(10*time.Second, func() { cluster.Split(cluster.Nodes()[:1]) })
	cluster.At(60*time.Second, func() {
		fmt.Println("during the split, n0 owns", owned["n0"])
		cluster.Heal()
	})
	if err := cluster.Run(2 * time.Minute); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("then all own", owned["n0"]+owned["n1"]+owned["n2"]+owned["n3"])
	// Output:
	// during the split, n0 owns 64
	// then all own 64
}
