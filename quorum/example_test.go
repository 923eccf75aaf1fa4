package quorum_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

func ExampleGroup_Lead() {
	var leader *sim.Node
	var lastToken uint64
	cluster, err := sim.New(sim.Options{Nodes: 3, Main: func(node *sim.Node) error {
		group, err := quorum.Start(node, quorum.Config{Expect: 3})
		if err != nil {
			return err
		}
		node.Go(func() {
			_ = group.Lead(context.Background(), "billing", func(ctx context.Context, token uint64) error {
				fmt.Println("new leader:", node != leader, "greater token:", token > lastToken)
				leader, lastToken = node, token
				return node.WaitSignal(ctx, nil) // stands for work that ends with ctx
			})
		})
		return nil
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	cluster.At(time.Minute, func() {
		fmt.Println("the leader crashes")
		leader.Crash()
	})
	if err := cluster.Run(2 * time.Minute); err != nil {
		log.Fatal(err)
	}
	// Output:
	// new leader: true greater token: true
	// the leader crashes
	// new leader: true greater token: true
}
