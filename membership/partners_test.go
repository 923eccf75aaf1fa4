package membership

import (
	"net/netip"
	"testing"
	"time"
)

func withPartners(cfg *Config) { cfg.Partners = true }

// partnered returns a cluster of nodes with partners, long after its start.
func partnered(t *testing.T, seed uint64, n int) *cluster {
	c := newCluster(t, seed)
	c.configure = withPartners
	c.grow(n)
	c.within(3*time.Second, "all are Up", func() bool { return c.allSee(n, StatusUp) })
	c.run(2*inventedAfter*time.Second, nil)
	return c
}

// contacts returns the addresses with which each address exchanges envelopes from now on.
func (c *cluster) contacts() map[netip.AddrPort]map[netip.AddrPort]bool {
	all := map[netip.AddrPort]map[netip.AddrPort]bool{}
	c.spy = func(from *testNode, out Outbound, _ int) {
		for _, pair := range [][2]netip.AddrPort{{from.at, out.Target}, {out.Target, from.at}} {
			if all[pair[0]] == nil {
				all[pair[0]] = map[netip.AddrPort]bool{}
			}
			all[pair[0]][pair[1]] = true
		}
	}
	return all
}

func TestProbesAndUpdatesStayAmongPartners(t *testing.T) {
	c := partnered(t, 1, 64)
	contacts := c.contacts()
	for _, n := range c.nodes[:30] {
		c.write(n, field(1, "", "value"))
		c.stateWithin(100*time.Millisecond, "equal state")
		c.run(time.Second, nil)
	}
	for address, others := range contacts {
		if len(others) < partnerRings || len(others) > 2*partnerRings {
			t.Errorf("%v has %d contacts", address, len(others))
		}
	}
}

func TestPartnersConfirmACrash(t *testing.T) {
	c := partnered(t, 2, 100)
	contacts, victim := c.contacts(), c.nodes[50]
	c.crash(victim)
	c.within(6*time.Second, "dead", func() bool { return c.everywhere(victim.cfg.ID, StatusDead) })
	if count := len(contacts[victim.at]); count > 2*partnerRings*(1+victim.core.cfg.IndirectProbes) {
		t.Errorf("%d members have turned to the suspect", count)
	}
}

func TestNodeOutlivesAllItsPartners(t *testing.T) {
	c := partnered(t, 3, 48)
	survivor := c.nodes[20]
	for _, n := range c.nodes {
		if n != survivor && survivor.isPartner(survivor.member(n.key)) {
			c.crash(n)
		}
	}
	c.within(12*time.Second, "all see the survivors", func() bool { return c.allSee(len(c.up()), StatusUp) })
	if len(survivor.isolations()) > 0 || survivor.Stats().Refutations > 0 {
		t.Errorf("the survivor was isolated or accused: %+v", survivor.Stats())
	}
}

func TestInventedMembersDoNotBecomePartners(t *testing.T) {
	c := partnered(t, 4, 20)
	c.addInvented("udp", 500)
	victim := c.nodes[5]
	c.crash(victim)
	c.within(12*time.Second, "dead", func() bool { return c.everywhere(victim.cfg.ID, StatusDead) })
}

func TestRestartedNodeContactsFewMembers(t *testing.T) {
	c := partnered(t, 5, 64)
	old := c.nodes[30]
	c.crash(old)
	coordinator, err := New(old.cfg)
	if err != nil {
		t.Fatal(err)
	}
	coordinator.Rejoin(c.now, RejoinAddresses(old.View()))
	contacts := c.contacts()
	c.begin(old.cfg, coordinator, addressOf(0), addressOf(1), addressOf(2))
	c.run(10*time.Second, nil)
	if count := len(contacts[old.at]); !c.allSee(64, StatusUp) || count > 25 {
		t.Errorf("%d contacts", count)
	}
}

func TestNodeWithPartnersTriesOneSeedAfterTheOther(t *testing.T) {
	c := partnered(t, 6, 3)
	if n := c.start(c.config(9), addressOf(0), addressOf(1), addressOf(2)); n.Stats().JoinsSent != 1 {
		t.Errorf("%d Joins at once", n.Stats().JoinsSent)
	}
	for i := range 6 {
		n := c.start(c.config(10+i), addressOf(100), addressOf(101), addressOf(0))
		c.within(2500*time.Millisecond, "joined in spite of two silent seeds", n.Joined)
	}
}
