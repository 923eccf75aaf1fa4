package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// packetOverhead is the headers of IPv6 and UDP, and the most that encryption adds.
const packetOverhead = 1280 - defaultBudget

// blackHoles tell whether a path loses large datagrams, given the host that a test is about.
var blackHoles = map[string]func(from, to, host netip.AddrPort) bool{
	"everywhere": func(_, _, _ netip.AddrPort) bool { return true },
	"inbound":    func(_, to, host netip.AddrPort) bool { return to == host },
	"outbound":   func(from, _, host netip.AddrPort) bool { return from == host },
	"tunnel":     func(from, to, _ netip.AddrPort) bool { return from.Addr().As4()[3]%2 != to.Addr().As4()[3]%2 },
}

func (c *cluster) limitMTU(hole string, mtu int, host netip.AddrPort) {
	c.vanishes = func(from, to netip.AddrPort, size int) bool {
		return size+packetOverhead > mtu && blackHoles[hole](from, to, host)
	}
}

func (c *cluster) allHaveEverything() bool {
	return c.allSee(len(c.nodes), StatusUp) && !slices.ContainsFunc(c.nodes, func(n *testNode) bool {
		return slices.ContainsFunc(n.table.Peers(), (*records.Entry).HasStateGap)
	})
}

// inEachBlackHole runs a test in clusters without nodes. The host with the index size is the one with the black hole.
func inEachBlackHole(t *testing.T, test func(c *cluster, size int, begin func())) {
	for hole := range blackHoles {
		for _, row := range []struct{ size, mtu int }{{3, 576}, {3, 1100}, {5, 1000}, {15, 576}, {15, 800}, {39, 1000}} {
			t.Run(fmt.Sprint(hole, row), func(t *testing.T) {
				c := newCluster(t, 1)
				test(c, row.size, func() { c.limitMTU(hole, row.mtu, addressOf(row.size)) })
			})
		}
	}
}

func TestNodeJoinsThroughABlackHole(t *testing.T) {
	testenv.Slow(t)
	inEachBlackHole(t, func(c *cluster, size int, begin func()) {
		for _, n := range c.grow(size)[:3] {
			c.writeBytes(n, 900)
		}
		c.run(20*period, nil)
		begin()
		c.start(c.config(size), addressOf(0))
		c.t.Log("took", c.within(10*period, "the node has joined", c.allHaveEverything))
	})
}

func TestClusterFormsInABlackHole(t *testing.T) {
	testenv.Slow(t)
	inEachBlackHole(t, func(c *cluster, size int, begin func()) {
		begin()
		c.grow(size + 1)
		c.t.Log("took", c.within((pace.MaxMassStartPeriods+10)*period, "all have joined", c.allHaveEverything))
	})
}

func TestStateSpreadsAfterABlackHoleAppears(t *testing.T) {
	testenv.Slow(t)
	inEachBlackHole(t, func(c *cluster, size int, begin func()) {
		c.grow(size + 1)
		c.run(20*period, nil)
		begin()
		c.writeBytes(c.nodes[0], 2400)
		c.writeBytes(c.nodes[size], 900)
		c.t.Log("took", c.within((mtuRestPeriods+10)*period, "all have the state", c.allHaveEverything))
		for _, n := range c.nodes {
			if slices.ContainsFunc(eventsOf[MemberStatusChanged](n), func(e MemberStatusChanged) bool { return !e.Member.Status.Live() }) {
				c.t.Errorf("%s has shown a death", n.cfg.ID)
			}
		}
	})
}

func TestFallbackWorksWithAnOlderSeedAndEndsInSilence(t *testing.T) {
	c := newCluster(t, 1)
	c.alter = func(_ netip.AddrPort, env *hearsayv1.Envelope) {
		env.Padding = nil
		env.Flags &^= uint32(hearsayv1.EnvelopeFlagSmallDatagrams)
	}
	c.grow(5)
	c.run(20*period, nil) // or gossip would bring the table
	c.limitMTU("everywhere", 1000, addressOf(5))
	n := c.start(c.config(5), addressOf(0))
	c.run(period/100, nil)
	if got := n.Condition(c.now).AnsweringSeed; got != addressOf(0) {
		t.Errorf("the seed that has answered is %v", got)
	}
	c.within(10*period, "the node has joined", c.allHaveEverything)
	c.run(10*period, nil)
	c.spy = func(from *testNode, out Outbound, _ int) {
		if len(out.Envelope.Padding) > 0 {
			t.Fatalf("%s tests an idle path", from.cfg.ID)
		}
	}
	before := n.budget(destination{})
	c.run(fallbackPeriods*period, nil)
	if after := n.budget(destination{}); before != smallBudget || after != defaultBudget {
		t.Errorf("the budget goes from %d to %d", before, after)
	}
}

func TestLossIsNoBlackHole(t *testing.T) {
	testenv.Slow(t)
	for _, loss := range []float64{0, 0.1, 0.4} {
		c := newCluster(t, 1)
		c.loss = loss
		c.spy = func(from *testNode, out Outbound, _ int) {
			if from.mtu.hasFallenBack() || loss == 0 && len(out.Envelope.Padding) > 0 {
				t.Fatalf("loss %v: %s is in phase %d", loss, from.cfg.ID, from.mtu.phase)
			}
		}
		for _, n := range c.grow(16) {
			c.writeBytes(n, 2400)
			c.run(5*period, nil)
		}
	}
}
