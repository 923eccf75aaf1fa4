package membership

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// startMany starts nodes through the first one.
func (c *cluster) startMany(count int) {
	for range count {
		c.start(c.config(len(c.nodes)), addressOf(0))
	}
}

func TestBusySeedSaysSoAndNamesOthers(t *testing.T) {
	c := formed(t, 1, 8, nil)
	seed, firstAsked := c.nodes[0], map[*testNode]netip.AddrPort{}
	if len(eventsOf[SeedBusy](seed)) > 0 {
		t.Error("7 nodes have made the seed busy")
	}
	c.spy = func(from *testNode, out Outbound, _ int) {
		if out.Envelope.BucketFingerprints != nil && !from.Joined() && !firstAsked[from].IsValid() {
			firstAsked[from] = out.Target
		}
	}
	c.startMany(60)
	c.within(massStartTime, "all are Up", func() bool { return c.allSee(68, StatusUp) })
	served := 0
	for _, address := range firstAsked {
		if address == seed.at {
			served++
		}
	}
	if events := len(eventsOf[SeedBusy](seed)); served > pace.MaxOpenJoins || events != 1 {
		t.Errorf("the seed has served %d nodes, with %d events", served, events)
	}
}

func TestNodesJoinAlthoughAllDeputiesHaveCrashed(t *testing.T) {
	c := formed(t, 2, 3, nil)
	c.crash(c.nodes[1])
	c.crash(c.nodes[2])
	c.startMany(30)
	c.within(restTime+detectTime+accuseTime, "all are Up, and the deputies dead", func() bool { return c.allSee(31, StatusUp) })
}

func TestSlowSeedOfAMassStartIsNotAccused(t *testing.T) {
	c := newCluster(t, 3)
	seed := c.grow(40)[0]
	c.run(100*time.Millisecond, nil)
	c.pause(seed, c.now.Add(2500*time.Millisecond))
	c.run(10*time.Second, nil)
	if refutations := seed.Stats().Refutations; refutations > 0 || !c.allSee(40, StatusUp) {
		t.Errorf("%d refutations", refutations)
	}
}

func TestSeedOfAMassStartReturnsWithoutDelay(t *testing.T) {
	c := formed(t, 4, 40, nil)
	seed := c.nodes[0]
	c.isolate(seed)
	c.within(detectTime, "dead", func() bool { return c.nodes[1].View().status(seed.cfg.ID) == StatusDead })
	c.cut = nil
	c.within(2*period+returnTime, "all are Up", func() bool { return c.allSee(40, StatusUp) })
}

func TestEndlessMassStartDoesNotHideACrash(t *testing.T) {
	c := formed(t, 5, 8, nil)
	victim := c.nodes[3]
	c.crash(victim)
	c.within(pace.MaxMassStartPeriods*period+detectTime, "dead", func() bool {
		for _, n := range c.up() {
			n.pace.NoteStarts(pace.MassStartSize)
		}
		return c.everywhere(victim.cfg.ID, StatusDead)
	})
}

func TestMassStartWithPartnersMakesFewConnections(t *testing.T) {
	testenv.Slow(t)
	c := newCluster(t, 6)
	c.configure = withPartners
	contacts := c.contacts()
	c.startMany(30)
	for range 20 { // as through a seed that takes long for handshakes
		c.run(200*time.Millisecond, nil)
		c.startMany(5)
	}
	c.within(restTime, "all are Up", func() bool { return c.allSee(130, StatusUp) })
	c.run(5*time.Second, nil)
	sum := 0
	for _, others := range contacts {
		sum += len(others)
	}
	if mean := sum / 130; mean > 15 {
		t.Errorf("%d contacts per node", mean)
	}
}

func TestJoinsOneByOneWaitForNoTimer(t *testing.T) {
	testenv.Slow(t)
	c := newCluster(t, 7)
	datagrams := 0
	c.spy = func(*testNode, Outbound, int) { datagrams++ }
	for i := range 128 {
		n := c.start(c.config(i), addressOf(0))
		c.within(exchangeTime, "complete", func() bool { return n.View().status(n.cfg.ID) == StatusUp && n.View().Len() == i+1 })
		if i < pace.MaxOpenJoins && !c.nodes[0].View().status(n.cfg.ID).Live() {
			t.Errorf("the seed does not show %s", n.cfg.ID)
		}
	}
	c.run(2*time.Second, nil)
	if datagrams > 20_000 || !c.allSee(128, StatusUp) {
		t.Errorf("%d datagrams", datagrams)
	}
}

func TestMassStartWithPartnersLearnsOfTheDead(t *testing.T) {
	c := partnered(t, 8, 5)
	dead := c.nodes[4]
	c.crash(dead)
	c.run(10*time.Second, nil)
	c.startMany(40)
	c.within(restTime+pollTime, "all know the dead member", func() bool { return c.everywhere(dead.cfg.ID, StatusDead) })
}

func TestObserversOneAfterTheOtherAreNoMassStart(t *testing.T) {
	c := formed(t, 9, 3, nil)
	for i := range 2 * pace.MaxOpenJoins {
		c.observer(100+i, addressOf(0))
		c.run(300*time.Millisecond, nil)
	}
	if len(eventsOf[SeedBusy](c.nodes[0])) > 0 {
		t.Error("the seed was busy")
	}
}

// Eight starts a second are no crowd.
func TestGrowingClusterBatchesStartsAndStillDetectsACrash(t *testing.T) {
	testenv.Long(t)
	c := formed(t, 10, 100, nil)
	slow, victim, datagrams := c.nodes[7], c.nodes[8], 0
	grow := func(seconds int) {
		for range 8 * seconds {
			c.startMany(1)
			c.run(time.Second/8, nil)
		}
	}
	grow(2)
	c.spy = func(*testNode, Outbound, int) { datagrams++ }
	for range 3 {
		c.pause(slow, c.now.Add(800*time.Millisecond))
		grow(1)
	}
	if each := datagrams / 3 / len(c.nodes); each > 25 || slow.Stats().Refutations > 0 {
		t.Errorf("%d datagrams per node and second, %d refutations", each, slow.Stats().Refutations)
	}
	c.crash(victim)
	grow(7)
	if status := slow.statusOf(victim.cfg.ID); status != StatusDead {
		t.Errorf("the crashed member is %v", status)
	}
}

func TestSteadyRestartsOfALargeClusterAreNoMassStart(t *testing.T) {
	for _, row := range []struct {
		members, starts int
		isMassStart     bool
	}{{100, pace.MassStartSize, true}, {3000, 2 * pace.MassStartSize, false}, {3000, 3000 / 10, true}} {
		c := newCluster(t, 480)
		n := newMultitude(c, row.members).brain
		for range 2 * pace.MaxMassStartPeriods {
			n.begin(n.now.Add(period + 1))
			if n.pace.NoteStarts(row.starts); n.pace.InMassStart() {
				break
			}
		}
		if n.pace.InMassStart() != row.isMassStart {
			t.Errorf("%+v: in a crowd %v", row, n.pace.InMassStart())
		}
	}
}
