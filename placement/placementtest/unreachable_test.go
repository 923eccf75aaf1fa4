package placementtest_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// The address that a member advertises is wrong. After its death, no shard moves any more.
func TestMemberWithWrongAddressMovesNoShards(t *testing.T) {
	testenv.Slow(t)
	moves := 0
	c, err := sim.New(sim.Options{
		Nodes: 5, Seed: testenv.Seed(1),
		Config: func(node int) (cfg hearsay.Config) {
			if node == 4 {
				cfg.Advertise = netip.MustParseAddrPort("192.0.2.1:7946")
			}
			return cfg
		},
		Main: func(n *sim.Node) error {
			_, err := follow(n, placement.Config{Shards: 64}, func(placement.Change) { moves++ })
			return err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Run(20 * time.Second); err != nil {
		t.Fatal(err)
	}
	if m, _ := c.Node("n0").View().Get("n4"); m.Status != hearsay.StatusDead || moves == 0 {
		t.Fatalf("n4 is %v after %d moves", m.Status, moves)
	}
	moves = 0
	if err := c.Run(time.Hour); err != nil {
		t.Fatal(err)
	}
	if moves > 0 {
		t.Errorf("%d moves in an hour", moves)
	}
}
