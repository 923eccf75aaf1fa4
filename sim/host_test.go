package sim_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// startHosts returns a cluster whose nodes have joined.
func startHosts(t *testing.T, o sim.Options) *sim.Cluster {
	t.Helper()
	c := newCluster(t, o)
	if err := c.Run(20 * time.Second); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestNodeWithNewAddressStaysUp(t *testing.T) {
	c := startHosts(t, sim.Options{Nodes: 5, Seed: testenv.Seed(1)})
	n := c.Node("n3")
	before, _ := c.Node("n1").View().Get("n3")
	c.Always("n3 is live", func() error {
		if m, _ := c.Node("n1").View().Get("n3"); !m.Status.Live() {
			t.Errorf("at %v, n3 is %v", c.Now(), m.Status)
		}
		return nil
	})
	n.ChangeAddress()
	if err := c.Run(time.Minute); err != nil {
		t.Fatal(err)
	}
	if after, _ := c.Node("n1").View().Get("n3"); after.Endpoints[0] == before.Endpoints[0] || !c.Agreed() {
		t.Errorf("n3 had %v and has %v", before.Endpoints, after.Endpoints)
	}
}

// No other member reaches n4 at the configured address. The others agree, and n4 does not flap.
func TestNodeWithWrongAddressDoesNotDisturbOthers(t *testing.T) {
	c := startHosts(t, sim.Options{Nodes: 6, Seed: testenv.Seed(2), Config: func(node int) (cfg hearsay.Config) {
		if node == 4 {
			cfg.Advertise = netip.MustParseAddrPort("192.0.2.1:7946")
		}
		return cfg
	}})
	changes := 0
	onEvent(c.Node("n0"), func(e hearsay.Event) {
		if change, ok := e.(hearsay.MemberStatusChanged); ok {
			changes++
			if change.Member.ID != "n4" {
				t.Errorf("%s is %v", change.Member.ID, change.Member.Status)
			}
		}
	})
	if err := c.Run(10 * time.Minute); err != nil {
		t.Fatal(err)
	}
	if m, _ := c.Node("n0").View().Get("n4"); m.Status != hearsay.StatusDead || changes > 2 {
		t.Errorf("n4 is %v after %d changes", m.Status, changes)
	}
	others := append(c.Nodes()[:4:4], c.Nodes()[5])
	if !c.Agreed(others...) {
		t.Error("the other nodes do not agree")
	}
}

func TestSleepingHostIsDeadAndReturns(t *testing.T) {
	c := startHosts(t, sim.Options{Nodes: 5, Seed: testenv.Seed(3)})
	n := c.Node("n2")
	n.Sleep(time.Minute)
	if err := c.Run(50 * time.Second); err != nil {
		t.Fatal(err)
	}
	if m, _ := c.Node("n0").View().Get("n2"); m.Status != hearsay.StatusDead {
		t.Errorf("n2 sleeps, and is %v", m.Status)
	}
	if err := c.Until(func() bool { return c.Agreed() }, 30*time.Second); err != nil {
		t.Error(err)
	}
}
