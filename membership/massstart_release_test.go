package membership

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// waitingForSeed returns the number of nodes that wait for a busy seed.
func (c *cluster) waitingForSeed() (count int) {
	for _, n := range c.nodes {
		if !n.pace.MayContact(pace.OthersThanSeed) {
			count++
		}
	}
	return count
}

func TestSeedReleasesABriefMassStartSoonAndInBatches(t *testing.T) {
	c := massStartWithPartners(t, 12)
	c.run(period/10, nil)
	if waiting := c.waitingForSeed(); waiting <= pace.MaxOpenJoins {
		t.Fatalf("only %d nodes wait for the seed", waiting)
	}
	seed := c.nodes[0]
	unreleased := len(seed.release.waiting)
	c.within(period/4, "the first nodes are released", func() bool { return len(seed.release.waiting) < unreleased })
	if batch := unreleased - len(seed.release.waiting); batch > pace.MaxOpenJoins {
		t.Errorf("%d nodes are released together", batch)
	}
	c.within(gossipInterval/2, "no node waits", func() bool { return c.waitingForSeed() == 0 })
}

func TestSeedOfALongMassStartStaysBusyBetweenJoins(t *testing.T) {
	c := massStartWithPartners(t, 13)
	c.run(period/10, nil)
	for _, gap := range []time.Duration{period / 5, period * 2 / 5, period * 2 / 5} {
		c.startMany(1)
		if c.run(gap, func() bool { return !c.nodes[0].pace.IsBusy() }) {
			t.Fatalf("a gap of %v ends the wait for the seed", gap)
		}
	}
}

func TestNodesAskTheirSeedIfTheReleaseIsLost(t *testing.T) {
	c := massStartWithPartners(t, 14)
	seed := c.nodes[0]
	c.run(period/10, nil)
	c.cut = func(from, _ netip.AddrPort) bool { return from == seed.at && !seed.pace.IsBusy() }
	c.within(period, "all releases are sent", func() bool { return len(seed.release.waiting) == 0 })
	c.cut = nil
	if c.waitingForSeed() == 0 {
		t.Fatal("no release was lost")
	}
	c.within(2*period, "no node waits", func() bool { return c.waitingForSeed() == 0 })
}

func TestSeedSendsNoReleaseWhileAMemberIsJoining(t *testing.T) {
	c := massStartWithPartners(t, 15)
	c.run(period/10, nil)
	seed, last := c.nodes[0], c.start(c.config(40), addressOf(0))
	c.cut = func(from, _ netip.AddrPort) bool { return from == last.at && last.isJoined }
	c.run(period, nil)
	if seed.pace.IsBusy() || len(seed.release.waiting) == 0 {
		t.Errorf("the seed is busy: %v; it has yet to release %d nodes", seed.pace.IsBusy(), len(seed.release.waiting))
	}
}

func TestSeedWithTwoNetworksSkipsAWaitingMemberThatIsGone(t *testing.T) {
	c := massStartWithPartners(t, 16)
	c.run(period/10, nil)
	seed := c.nodes[0]
	seed.cfg.Endpoints = append(seed.cfg.Endpoints, seed.cfg.Endpoints[0])
	seed.release.waiting[0] = 1 // the key of no member
	c.within(period, "all releases are sent", func() bool { return len(seed.release.waiting) == 0 })
}
