package placement_test

import (
	"fmt"
	"log"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// runOnLeader starts job at each interval while this member is the leader.
func runOnLeader(node hearsay.AnyNode, interval time.Duration, job func(token uint64)) error {
	election, err := placement.Start(node, placement.Config{Name: "leader", Shards: 1})
	if err != nil {
		return err
	}
	election.HoldsShard(0) // the first call enters the election, and always returns false
	node.Every(interval, func() {
		if token := election.Fence(0); token != 0 {
			node.Go(func() { job(token) })
		}
	})
	return nil
}

// A placement with one shard elects a leader. Here it runs a job every minute, and is cut off after the second run.
func Example_leaderElection() {
	var (
		leader  *sim.Node
		highest uint64 // the highest fencing token so far, as a database would store it
	)
	cluster, err := sim.New(sim.Options{Nodes: 3, Seed: 1, Main: func(node *sim.Node) error {
		started := node.Now()
		return runOnLeader(node, time.Minute, func(token uint64) {
			fmt.Printf("minute %.0f: %s runs the job, new leader: %t\n", node.Now().Sub(started).Minutes(), node.ID(), token > highest)
			leader, highest = node, max(highest, token)
		})
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	cluster.At(150*time.Second, func() {
		fmt.Println(leader.ID(), "is cut off")
		cluster.Split([]*sim.Node{leader})
	})
	if err := cluster.Run(210 * time.Second); err != nil {
		log.Fatal(err)
	}
	// Output:
	// minute 1: n2 runs the job, new leader: true
	// minute 2: n2 runs the job, new leader: false
	// n2 is cut off
	// minute 3: n1 runs the job, new leader: true
}
