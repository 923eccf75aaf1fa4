package sharded_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// firstStart is the start of three new members with maps on disk.
type firstStart struct {
	maps    int
	latency time.Duration
	// spread is sim.Options.StartSpread.
	spread time.Duration
	// beforeQuorum is the time from the start of a node to that of its quorum, and beforeMap that from there to each next map.
	beforeQuorum, beforeMap time.Duration
}

// newMembers is the cluster of a firstStart.
type newMembers struct {
	*sim.Cluster
	t    *testing.T
	plan firstStart
	maps map[*sim.Node][]*sharded.Map[wire.BytesValue]
}

func (c *newMembers) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *newMembers) main(n *sim.Node) error {
	n.After(c.plan.beforeQuorum, func() {
		group, err := quorum.Start(n, quorum.Config{Expect: 3})
		c.check(err)
		for i := range c.plan.maps {
			n.After(time.Duration(i+1)*c.plan.beforeMap, func() { c.startMap(n, group, fmt.Sprint("m", i)) })
		}
	})
	return nil
}

func (c *newMembers) startMap(n *sim.Node, group *quorum.Group, name string) {
	store, err := diskstore.OpenIn(n, name)
	c.check(err)
	m, err := sharded.Declare[wire.BytesValue](name).Start(n, sharded.Config{Placement: placement.Config{Quorum: group, Shards: 8}}, store)
	c.check(err)
	c.maps[n] = append(c.maps[n], m)
}

// areReady asks each member that has started its maps, because the first success decides for good.
func (c *newMembers) areReady() bool {
	isReady := func(n *sim.Node) bool { return len(c.maps[n]) == c.plan.maps && hearsay.Ready(n) == nil }
	return len(slices.DeleteFunc(slices.Clone(c.Nodes()), isReady)) == 0
}

// timeOfWrites writes through all members to all maps at once.
func (c *newMembers) timeOfWrites() time.Duration {
	began, open := c.Now(), 0
	for _, n := range c.Nodes() {
		for _, m := range c.maps[n] {
			for key := range 4 {
				open++
				n.Go(func() {
					if err := m.Put(context.Background(), fmt.Sprint(n.ID(), key), &wire.BytesValue{}, 0); err != nil {
						c.t.Error(err)
					}
					open--
				})
			}
		}
	}
	c.check(c.Until(func() bool { return open == 0 }, time.Minute))
	return c.Now() - began
}

func TestMapsServeOnceAllNewMembersAreReady(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const near, far = 20 * time.Millisecond, 150 * time.Millisecond
	const afterTheJoin = 15 * time.Second
	for name, plan := range map[string]firstStart{
		"staggered nodes": {maps: 2, latency: near, spread: 30 * time.Second},
		"late quorum":     {maps: 2, latency: near, beforeQuorum: afterTheJoin},
		"late map":        {maps: 1, latency: near, beforeMap: afterTheJoin},
		"slow adverts":    {maps: 1, latency: far, beforeMap: afterTheJoin},
		"many slow maps":  {maps: 20, latency: near, beforeMap: afterTheJoin / 20},
	} {
		t.Run(name, func(t *testing.T) {
			c := &newMembers{t: t, plan: plan, maps: map[*sim.Node][]*sharded.Map[wire.BytesValue]{}}
			var err error
			c.Cluster, err = sim.New(sim.Options{
				Nodes: 3, Seed: testenv.Seed(1), StartSpread: plan.spread, Link: sim.Link{Latency: plan.latency}, Main: c.main,
				Config: func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} },
			})
			c.check(err)
			t.Cleanup(c.Close)
			c.check(c.Until(c.areReady, 2*time.Minute))
			first := c.timeOfWrites()
			c.check(c.Run(5 * time.Second))
			roundTrips := time.Duration(2)
			if plan.spread > 0 {
				// The first members were ready before the last one ran, which cannot see whether their takeovers have ended. A takeover
				// reads the in-sync set, asks for replicas, opens sessions and records a new set.
				roundTrips += 6
			}
			if later := c.timeOfWrites(); first > later+roundTrips*2*plan.latency {
				t.Errorf("the first writes take %v, and later ones %v", first, later)
			}
		})
	}
}
