package sharded

import (
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Members that have copies of data send no more packets than their quorum alone. A renewal and its answer have three counters of
// the member's locks, which are absent without shards: its last token, and how many it holds and has released.
func TestQuietClusterSendsNothingMore(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 4, copies: 2})
	l := c.load(20, time.Second)
	c.run(5 * time.Second)
	l.settle()
	requests := 0
	for _, n := range c.Nodes() {
		n.Handle(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests++ }))
	}
	packets, bytes := quietTraffic(t, c.Cluster)
	quorumPackets, quorumBytes := quietTraffic(t, withoutService(c))
	const renewals, counters, bytesOfACounter = 4 * 120, 3, 3
	maxBytes := quorumBytes + renewals*counters*bytesOfACounter
	if packets > quorumPackets || bytes > maxBytes || requests > 0 {
		t.Errorf("%d packets with %d bytes and %d HTTP requests, want at most %d with %d and none", packets, bytes, requests, quorumPackets, maxBytes)
	}
}

// withoutService returns a cluster like c that runs only the quorum.
func withoutService(c *cluster) *sim.Cluster {
	bare := &cluster{groups: map[string]*quorum.Group{}}
	simulated, err := sim.New(sim.Options{
		Nodes: c.nodes, Seed: c.seed,
		Config: func(int) hearsay.Config {
			return hearsay.Config{Services: map[string]string{"http": ":80"}, DataDir: "data"}
		},
		Main: bare.startQuorum,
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
