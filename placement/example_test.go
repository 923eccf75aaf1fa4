package placement_test

import (
	"context"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Every member computes the same owners for a key. The cluster is simulated, but Start also accepts a real node.
func Example() {
	cluster, err := sim.New(sim.Options{Nodes: 3, Seed: 1, Main: func(node *sim.Node) error {
		shards, err := placement.Start(node, placement.Config{Shards: 4096, Copies: 2})
		if err != nil {
			return err
		}
		node.After(10*time.Second, func() {
			owner := shards.Owner([]byte("user-17"))   // the node ID of the first owner
			owners := shards.Owners([]byte("user-17")) // both owners, in different zones if possible
			fmt.Println(node.ID(), "routes to", owner, "of", owners)
		})
		return nil
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	if err := cluster.Run(time.Minute); err != nil {
		log.Fatal(err)
	}
	// Unordered output:
	// n0 routes to n0 of [n0 n1]
	// n1 routes to n0 of [n0 n1]
	// n2 routes to n0 of [n0 n1]
}

// A member that follows the changes learns which shards to load and which to drop.
func ExampleShards_Changes() {
	loaded := map[string]int{}
	cluster, err := sim.New(sim.Options{Nodes: 2, Seed: 1, Main: func(node *sim.Node) error {
		load := func(shard int, from string) { loaded[node.ID()]++ }
		drop := func(shard int) { loaded[node.ID()]-- }
		shards, err := placement.Start(node, placement.Config{Shards: 64, Handover: time.Minute})
		if err != nil {
			return err
		}
		node.Go(func() {
			for change := range shards.Changes(context.Background()) {
				wasOwner, isOwner := slices.Contains(change.From, node.ID()), slices.Contains(change.To, node.ID())
				switch {
				case isOwner && !wasOwner:
					load(change.Shard, change.To[0])
					shards.SetReady(change.Shard)
				case wasOwner && !isOwner:
					drop(change.Shard)
				}
			}
		})
		return nil
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	cluster.At(30*time.Second, func() {
		fmt.Println("two members:", loaded)
		cluster.Add("n2").Start()
	})
	if err := cluster.Run(time.Minute); err != nil {
		log.Fatal(err)
	}
	fmt.Println("three members:", loaded)
	// Output:
	// two members: map[n0:31 n1:33]
	// three members: map[n0:20 n1:22 n2:22]
}

// Only members with the role own shards, but every member can look up the owners.
func ExampleRole() {
	roles := []string{"web", "storage", "web"}
	cluster, err := sim.New(sim.Options{
		Nodes: len(roles), Seed: 1,
		Config: func(i int) hearsay.Config { return hearsay.Config{Roles: []string{roles[i]}} },
		Main: func(node *sim.Node) error {
			shards, err := placement.Start(node, placement.Config{
				Name: "files", Shards: 1024, Filter: placement.Role("storage"),
			})
			if err != nil {
				return err
			}
			node.After(10*time.Second, func() { fmt.Println(node.ID(), "routes to", shards.Owner([]byte("logo.png"))) })
			return nil
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	if err := cluster.Run(time.Minute); err != nil {
		log.Fatal(err)
	}
	// Unordered output:
	// n0 routes to n1
	// n1 routes to n1
	// n2 routes to n1
}
