package sim_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// inZones returns a configuration that deals the nodes out to zones.
func inZones(zones ...string) func(int) hearsay.Config {
	return func(i int) hearsay.Config { return hearsay.Config{Zone: zones[i%len(zones)]} }
}

func TestOnlyTrafficBetweenZonesCountsAsAcross(t *testing.T) {
	for zones, share := range map[string]uint64{"a,a": 0, "a,b": 1} {
		c, err := sim.New(sim.Options{Nodes: 2, Seed: testenv.Seed(1), Converged: true, Config: inZones(strings.Split(zones, ",")...)})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Run(10 * time.Second); err != nil {
			t.Fatal(err)
		}
		packets, bytes := c.Sent()
		if p, b := c.SentAcrossZones(); packets == 0 || p != share*packets || b != share*bytes {
			t.Errorf("zones %s: %d of %d packets and %d of %d bytes crossed", zones, p, packets, b, bytes)
		}
	}
}
