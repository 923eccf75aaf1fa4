package sharded

import (
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Members that have copies of data send no more packets than their quorum alone. Their renewals name the locks of the shards, which
// takes a few bytes, as for a placement without a service.
func TestQuietClusterSendsNothingMore(t *testing.T) {
	testenv.Slow(t)
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 4, copies: 2})
	l := c.load(20, time.Second)
	c.run(5 * time.Second)
	l.settle()
	requests := 0
	for _, n := range c.Nodes() {
		n.Handle(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests++ }))
	}
	packets, bytes := quietTraffic(t, c.Cluster)
	quorumPackets, _ := quietTraffic(t, withoutService(c, false))
	_, placementBytes := quietTraffic(t, withoutService(c, true))
	if packets > quorumPackets || bytes > placementBytes || requests > 0 {
		t.Errorf("%d packets with %d bytes and %d HTTP requests, want at most %d with %d and none", packets, bytes, requests, quorumPackets, placementBytes)
	}
}

// withoutService returns a cluster like c that runs only the quorum, or also a placement.
func withoutService(c *cluster, hasPlacement bool) *sim.Cluster {
	bare := &cluster{groups: map[string]*quorum.Group{}}
	simulated, err := sim.New(sim.Options{
		Nodes: c.nodes, Seed: c.seed,
		Config: func(int) hearsay.Config {
			return hearsay.Config{Services: map[string]string{"http": ":80"}, DataDir: "data"}
		},
		Main: func(n *sim.Node) error {
			err := bare.startQuorum(n)
			if err == nil && hasPlacement && n.ID() != clientID {
				_, err = placement.Start(n, placement.Config{Shards: c.shards, Copies: c.copies, Quorum: bare.groups[n.ID()]})
			}
			return err
		},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(simulated.Close)
	simulated.Add(clientID)
	return simulated
}

// quietTraffic returns what a cluster sends in its fourth and fifth minute.
func quietTraffic(t *testing.T, c *sim.Cluster) (packets, bytes uint64) {
	t.Helper()
	if err := c.Run(3*time.Minute - c.Now()); err != nil {
		t.Fatal(err)
	}
	packetsBefore, bytesBefore := c.Sent()
	if err := c.Run(2 * time.Minute); err != nil {
		t.Fatal(err)
	}
	packets, bytes = c.Sent()
	return packets - packetsBefore, bytes - bytesBefore
}
