package membership

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
)

// blackout returns a cluster whose network has been down for so long that each node is isolated. It is still down.
func blackout(t *testing.T, size int, hasPartners bool) *cluster {
	t.Helper()
	c := newCluster(t, uint64(4820+size))
	c.configure = func(cfg *Config) { cfg.Partners = hasPartners }
	c.grow(size)
	c.within(restTime, "all are Up", func() bool { return c.allSee(size, StatusUp) })
	c.run(restTime, nil)
	c.cut = func(_, _ netip.AddrPort) bool { return true }
	c.run(time.Minute+time.Duration(c.rng.Int64N(int64(period))), nil)
	return c
}

func TestNodeThatWasCutOffBringsNoDeadBack(t *testing.T) {
	for _, size := range []int{4, 8, 40} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			c := formed(t, 4820, size, nil)
			lone, dead := c.nodes[1], c.nodes[2:3]
			c.isolate(lone)
			c.run(time.Minute, nil)
			c.crash(dead[0])
			c.run(time.Minute, nil)
			c.cut = nil
			c.within(time.Minute, "all are Up", func() bool {
				requireGone(t, dead, lone)
				return c.allSee(size-1, StatusUp)
			})
		})
	}
}

func TestEndOfABlackoutBringsNoDeadBack(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct{ size, survivors int }{{3, 2}, {5, 2}, {5, 3}, {8, 7}, {16, 2}, {16, 8}, {40, 3}, {40, 30}, {40, 39}} {
		t.Run(fmt.Sprint(test.survivors, " of ", test.size), func(t *testing.T) {
			c := blackout(t, test.size, false)
			dead := c.nodes[test.survivors:]
			for _, n := range dead {
				c.crash(n)
			}
			c.cut = nil
			hasVerdicts := func() bool {
				return !slices.ContainsFunc(c.up(), func(n *testNode) bool { return n.table.LiveCount() != test.survivors })
			}
			c.within(5*time.Minute, "the survivors are Up, and have declared the others dead", func() bool {
				requireGone(t, dead, c.up()...)
				return hasVerdicts() && c.allSee(test.survivors, StatusUp)
			})
		})
	}
}

func TestFlickeringNetworkBringsNoDeadBack(t *testing.T) {
	testenv.Slow(t)
	for run := range 48 {
		c := formed(t, uint64(7000+run), 3+run%6, nil)
		c.cut = func(_, _ netip.AddrPort) bool { return true }
		c.run(time.Minute, nil)
		crashAndFlicker(t, c)
	}
}

func TestFlickeringNetworkBringsNoDeadBackAmongPartners(t *testing.T) {
	testenv.Slow(t)
	for size := 70; size < 73; size++ {
		crashAndFlicker(t, blackout(t, size, true))
	}
}

// crashAndFlicker crashes a member in a blackout, which pauses briefly before it ends. Nobody may show that member again.
func crashAndFlicker(t *testing.T, c *cluster) {
	t.Helper()
	isDown, survivors := c.cut, len(c.nodes)-1
	dead := c.nodes[survivors:]
	c.crash(dead[0])
	isOver := func() bool {
		requireGone(t, dead, c.up()...)
		return !slices.ContainsFunc(c.up(), func(n *testNode) bool { return n.table.Lookup(dead[0].key).Live() })
	}
	c.cut = nil
	c.run(time.Duration(c.rng.Int64N(int64(2*period))), isOver)
	c.cut = isDown
	c.run(time.Duration(c.rng.Int64N(int64(30*period))), isOver)
	c.cut = nil
	c.within(3*time.Minute, "the survivors are Up", func() bool { return isOver() && c.allSee(survivors, StatusUp) })
}

// The second blackout is so short that many probes get their answer at a later attempt.
func TestShortSecondBlackoutRenewsTheWait(t *testing.T) {
	testenv.Slow(t)
	c := blackout(t, 70, true)
	isDown := c.cut
	c.cut = nil
	c.run(2*period, nil)
	c.cut = isDown
	calmAt := c.now.Add(partition.CalmPeriods * period)
	c.run(period+period/10, nil)
	c.cut = nil
	c.run(calmAt.Sub(c.now)-1, nil)
	for _, n := range c.nodes {
		if n.View().Len() == len(c.nodes) {
			t.Fatalf("%s already shows all members", n.cfg.ID)
		}
	}
}

func TestUnconfirmedSuccessorIsProbedInEveryPeriod(t *testing.T) {
	c := formed(t, 4821, 16, nil)
	lone := c.nodes[1]
	successor := lone.prober.successorToProbe()
	lone.partition.EndIsolation(c.now, []records.Subject{successor.Subject()})
	for turn := range 8 {
		lone.prober.probes = nil
		if lone.prober.probeNext(); !lone.prober.isPending(successor) {
			t.Errorf("turn %d has no probe of %s", turn, successor.ID())
		}
	}
}

func TestAllReturnAfterABlackoutDespiteBlockedLinks(t *testing.T) {
	const size = 40
	c := blackout(t, size, false)
	opposite := map[netip.AddrPort]netip.AddrPort{}
	for i := range size {
		opposite[addressOf(i)] = addressOf((i + size/2) % size)
	}
	c.cut = func(from, to netip.AddrPort) bool { return opposite[from] == to }
	c.within(nextProbeTime+(2*partition.CalmPeriods+1)*period+showTime, "all are Up", func() bool { return c.allSee(size, StatusUp) })
}

func TestAllReturnAtOnceAfterABlackout(t *testing.T) {
	for _, size := range []int{3, 16, 48} {
		c := blackout(t, size, false)
		c.cut = nil
		c.within(nextProbeTime+showTime, "all are Up", func() bool { return c.allSee(size, StatusUp) })
	}
}

// Most members then have no connection to each other.
func TestAllReturnAfterABlackoutAmongPartners(t *testing.T) {
	testenv.Slow(t)
	const size = 80
	c := blackout(t, size, true)
	c.cut = nil
	limit := nextProbeTime + (2*partition.CalmPeriods+1)*period + showTime // a probe that began in the blackout renews the wait
	c.within(limit, "all are Up", func() bool { return c.allSee(size, StatusUp) })
}

// Every second probe then needs a helper, for as long as the cluster runs.
func TestAllReturnAfterABlackoutAmongPartnersDespiteBlockedSuccessors(t *testing.T) {
	const size = 40
	c := blackout(t, size, true)
	ring := slices.SortedFunc(slices.Values(c.nodes), func(a, b *testNode) int { return cmp.Compare(a.key, b.key) })
	successor := map[netip.AddrPort]netip.AddrPort{}
	for i, n := range ring {
		successor[n.at] = ring[(i+1)%size].at
	}
	c.cut = func(from, to netip.AddrPort) bool { return successor[from] == to || successor[to] == from }
	c.within(time.Minute, "all are Up", func() bool { return c.allSee(size, StatusUp) })
}

// cutOffWithOneLink returns a node that was cut off, at the moment when it hears of the only member that it can reach again.
func cutOffWithOneLink(t *testing.T, size int) (c *cluster, lone *testNode) {
	t.Helper()
	c = formed(t, 4821, size, nil)
	lone = c.nodes[1]
	c.isolate(lone)
	c.run(time.Minute, nil)
	isAcross := c.cut
	c.cut = func(from, to netip.AddrPort) bool {
		return isAcross(from, to) && from != addressOf(0) && to != addressOf(0)
	}
	c.within(reconnectTime, "the isolation ends", func() bool { return !lone.partition.IsIsolated() })
	return c, lone
}

func TestNodeThatWasCutOffTrustsAWitness(t *testing.T) {
	for _, isBusy := range []bool{false, true} {
		c, lone := cutOffWithOneLink(t, 16)
		if isBusy {
			c.alter = func(_ netip.AddrPort, env *hearsayv1.Envelope) { env.Digest++ }
		}
		c.within(reconnectTime, "it has a witness", func() bool { return lone.partition.HasInformant() || !lone.partition.IsRecovering() })
		c.within((partition.InformantPeriods+1)*period+showTime, "it shows the others", func() bool {
			return !slices.ContainsFunc(c.nodes[2:], func(n *testNode) bool { return !lone.View().status(n.cfg.ID).Live() })
		})
	}
}

// A blackout ends while a member is paused, for less than the tolerance. A new member joins, which has no
// doubt about its view. A former one must rely on its own when that has the paused member again, and not before.
func TestViewIsStaleWhileAMemberIsUnconfirmed(t *testing.T) {
	const tolerance = 30 * period
	c := formed(t, 4822, 5, func(cfg *Config) { cfg.PauseTolerance = tolerance })
	c.run(catchUpPeriods*period, nil)
	n, paused := c.nodes[1], c.nodes[2]
	c.cut = func(_, _ netip.AddrPort) bool { return true }
	c.run(10*tolerance, nil)
	c.pause(paused, c.now.Add(tolerance-period))
	c.cut = nil
	c.within(tolerance, "the member is suspect", n.table.Lookup(paused.key).Accused)
	c.start(c.config(5), addressOf(0))
	c.within(2*tolerance, "the node relies on its view", func() bool { return n.View().Freshness == FreshnessCurrent })
	if status := n.View().status(paused.cfg.ID); !status.Live() {
		t.Errorf("the node relies on a view in which a running member is %v", status)
	}
}

func TestRollCallIsLimited(t *testing.T) {
	testenv.Slow(t)
	for name, test := range map[string]struct {
		size                   int
		hasPartners, probesAll bool
	}{
		"few members":       {size: 48, probesAll: true},
		"too many members":  {size: maxGreetedMembers + 16},
		"needs connections": {size: 80, hasPartners: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 4824)
			c.configure = func(cfg *Config) { cfg.Partners = test.hasPartners }
			c.grow(test.size)
			c.within(restTime, "all are Up", func() bool { return c.allSee(test.size, StatusUp) })
			lone := c.nodes[1]
			c.isolate(lone)
			c.within(time.Minute, "the node is isolated", func() bool { return lone.partition.IsIsolated() })
			probesAt, burst := map[Instant]int{}, 0
			c.spy = func(from *testNode, out Outbound, _ int) {
				if from == lone && out.Envelope.Probe != 0 {
					probesAt[c.now]++
					burst = max(burst, probesAt[c.now])
				}
			}
			c.cut = nil
			c.within(time.Minute, "all are Up", func() bool { return c.allSee(test.size, StatusUp) })
			if probesAll := burst > test.size/2; probesAll != test.probesAll {
				t.Errorf("the node probes %d of %d members at once", burst, test.size)
			}
		})
	}
}

func TestDeathsAfterALongBlackoutCountFromTheirVerdicts(t *testing.T) {
	c := formed(t, 4823, 5, nil)
	c.run(catchUpPeriods*period, nil)
	c.cut = func(_, _ netip.AddrPort) bool { return true }
	c.run(recentPeriods*period+time.Minute, nil)
	c.cut = func(from, to netip.AddrPort) bool {
		return splitOff(addressOf(3))(from, to) || splitOff(addressOf(4))(from, to)
	}
	c.run(time.Minute, nil)
	if err := c.nodes[0].SetZone(c.now, "east"); err != nil { // each new view lets deaths expire
		t.Fatal(err)
	}
	c.run(5*period, nil)
	c.cut = splitOff(addressOf(0), addressOf(1))
	c.run(2*time.Minute, nil)
	if !c.nodes[0].views.majority.isLost {
		t.Error("the smaller side has not lost the majority")
	}
}

func TestOperatorRemovesNoUnconfirmedMember(t *testing.T) {
	const size = 48
	c := blackout(t, size, true)
	c.cut = nil
	n := c.nodes[5]
	c.within(reconnectTime, "the isolation ends", n.partition.IsRecovering)
	for _, other := range c.nodes {
		if n.Forget(c.now, other.cfg.ID) {
			t.Fatalf("%s is forgotten", other.cfg.ID)
		}
	}
	c.run(period, nil)
	if lacked, _ := n.assessor.lacked(); len(lacked) == 0 {
		t.Error("the node names no member that it lacks")
	}
	n.AcceptView(c.now)
	c.within(time.Minute, "the view is current", func() bool { return n.View().Freshness == FreshnessCurrent })
	if n.View().Len() != size {
		t.Errorf("the current view has %d members", n.View().Len())
	}
}
