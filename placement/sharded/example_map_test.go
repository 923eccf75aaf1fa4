package sharded_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

type Count = wire.Int64Value

var add = sharded.NewUpdate("add", func(item *sharded.Item[Count], n *Count) (*Count, error) {
	if item.Value == nil {
		item.Value, item.TTL = &Count{}, time.Minute
	}
	item.Value.Value += n.Value
	return item.Value, nil
})

func startAttempts(node hearsay.AnyNode, group *quorum.Group) (*sharded.Map[Count], error) {
	config := sharded.Config{Placement: placement.Config{Name: "attempts", Quorum: group}}
	return sharded.StartMap[Count](node, config, nil, add)
}

func countAttempt(ctx context.Context, attempts *sharded.Map[Count], user string) (*Count, error) {
	return add.Call(ctx, attempts, user, &Count{Value: 1})
}

// Three members count each user's login attempts per minute, in memory. The cluster is simulated, so the example does not wait.
func ExampleStartMap() {
	attempts := map[*sim.Node]*sharded.Map[Count]{}
	cluster, err := sim.New(sim.Options{Nodes: 3, Seed: 1, Main: func(n *sim.Node) error {
		group, err := quorum.Start(n, quorum.Config{Expect: 3})
		if err == nil {
			attempts[n], err = startAttempts(n, group)
		}
		return err
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close()
	for _, n := range cluster.Nodes() {
		n.Go(func() {
			count, err := countAttempt(context.Background(), attempts[n], "ada")
			if err != nil {
				log.Fatal(err)
			}
			fmt.Println(n.ID(), "counts", count.Value)
		})
		if err := cluster.Run(40 * time.Second); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// n0 counts 1
	// n1 counts 2
	// n2 counts 1
}
