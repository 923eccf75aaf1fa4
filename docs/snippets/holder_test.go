package snippets_test

import (
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

func startShards(node hearsay.AnyNode) (*placement.Shards, error) {
	group, err := quorum.Start(node, quorum.Config{Expect: 3})
	if err != nil {
		return nil, err
	}
	return placement.Start(node, placement.Config{Shards: 4096, Quorum: group})
}

func writeIfHeld(shards *placement.Shards, key []byte, write func(key []byte, token uint64)) {
	if token := shards.Fence(shards.Table().ShardOf(key)); token != 0 {
		write(key, token)
	}
}

func TestOneMemberActsOnAKey(t *testing.T) {
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		var all []*placement.Shards
		c, err := sim.New(sim.Options{Nodes: 3, Seed: seed, Config: withDataDir, Main: func(n *sim.Node) error {
			shards, err := startShards(n)
			all = append(all, shards)
			return err
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for _, when := range []string{"at first", "in a partition"} {
			if err := c.Run(maxDelay); err != nil {
				t.Fatal(err)
			}
			key, writes := []byte("user-17"), 0
			for _, shards := range all {
				writeIfHeld(shards, key, func([]byte, uint64) { writes++ })
			}
			if writes != 1 {
				t.Fatalf("%d members write %s", writes, when)
			}
			c.Split([]*sim.Node{c.Node(all[0].Owner(key))})
		}
	})
}
