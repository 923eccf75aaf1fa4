package sharded

import (
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Members that hold shards and have copies of data send as much as those without a placement.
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
	plain, err := sim.New(sim.Options{Nodes: 4, Seed: c.seed, Config: func(int) hearsay.Config {
		return hearsay.Config{Services: map[string]string{"http": ":80"}}
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	plain.Add(clientID)
	packets, bytes := quietTraffic(t, c.Cluster)
	plainPackets, plainBytes := quietTraffic(t, plain)
	t.Logf("%d packets with %d bytes, and %d with %d without a placement", packets, bytes, plainPackets, plainBytes)
	if packets > plainPackets || bytes > plainBytes || requests > 0 {
		t.Errorf("the placement adds traffic, with %d HTTP requests", requests)
	}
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
