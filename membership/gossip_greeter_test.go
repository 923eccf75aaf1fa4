package membership

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// These tests have a crowd over connections, on hosts that are short of CPU.

// massStartWithPartners returns a cluster whose nodes have just started together.
func massStartWithPartners(t *testing.T, seed uint64) *cluster {
	c := newCluster(t, seed)
	c.configure = withPartners
	c.grow(40)
	return c
}

// greetings returns the addresses, except that of the seed, to which each node of the crowd sends probes from now on.
func (c *cluster) greetings() map[*testNode][]netip.AddrPort {
	all := map[*testNode][]netip.AddrPort{}
	c.spy = func(from *testNode, out Outbound, _ int) {
		if out.Envelope.Probe != 0 && from.pace.InMassStart() && withoutSeed(from.at, out.Target) && !slices.Contains(all[from], out.Target) {
			all[from] = append(all[from], out.Target)
		}
	}
	return all
}

// withoutSeed reports whether a path is one between two nodes that have no connection yet.
func withoutSeed(from, to netip.AddrPort) bool { return from != addressOf(0) && to != addressOf(0) }

func TestNodeOfAMassStartWaitsForItsGreeting(t *testing.T) {
	c := massStartWithPartners(t, 1)
	c.cut = withoutSeed
	greeted := c.greetings()
	c.run(pace.CalmPeriods*period, nil)
	for n, all := range greeted {
		if len(all) > 1 {
			t.Errorf("%s has begun %d handshakes", n.cfg.ID, len(all))
		}
	}
	if len(greeted) == 0 {
		t.Error("no node greets")
	}
}

func TestNodeOfAMassStartGreetsWhenItsTableIsComplete(t *testing.T) {
	c := massStartWithPartners(t, 2)
	c.cut = withoutSeed
	c.run(period/10, nil)
	waiting := slices.DeleteFunc(slices.Clone(c.nodes), func(n *testNode) bool {
		return n.pace.MayContact(pace.OthersThanSeed) || !n.agreement.isAsking() || n.agreement.matches > 0
	})
	c.startMany(20)
	isLost := false
	c.cut = func(from, to netip.AddrPort) bool { return isLost || withoutSeed(from, to) }
	c.spy = func(from *testNode, out Outbound, _ int) {
		isLost = out.Envelope.BucketFingerprints != nil && slices.Contains(waiting, from)
		if out.Envelope.Probe != 0 && out.Target != addressOf(0) && from.pace.InMassStart() && slices.Contains(waiting, from) && from.table.LiveCount() < 60 {
			t.Errorf("%s greets, and knows %d members", from.cfg.ID, from.table.LiveCount())
		}
	}
	if c.run(pace.CalmPeriods*period, nil); len(waiting) == 0 {
		t.Error("no node has waited for the seed")
	}
}

// slowMassStart returns a crowd whose round trips have been short, and take half a period or more from now on.
func slowMassStart(t *testing.T, seed uint64) *cluster {
	c := massStartWithPartners(t, seed)
	c.run(period/10, nil)
	c.latency = period / 4
	return c
}

func TestLateAnswersSlowTheGreetingsOfAMassStart(t *testing.T) {
	c := slowMassStart(t, 3)
	contacts := c.contacts()
	// After a first greeting, a pause takes a quarter of its maximum at least. So a node begins three handshakes
	// at most, and accepts as many on average.
	c.run(pace.MaxPausePeriods*period*3/4, nil)
	sum := 0
	for _, others := range contacts {
		sum += len(others)
	}
	if mean := sum / len(c.nodes); mean > 2+2*2 || !c.allSee(40, StatusUp) {
		t.Errorf("%d contacts per node; all are Up: %v", mean, c.allSee(40, StatusUp))
	}
	c.latency = hopTime / 2
	c.within(pace.MaxPausePeriods*period+2*restTime, "all have their partners", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *testNode) bool {
			return n.peers.neighbours.idealOverlay != n.peers.neighbours.actualOverlay
		})
	})
}

func TestLateAnswersProlongAMassStartWithinALimit(t *testing.T) {
	testenv.Slow(t)
	c := slowMassStart(t, 4)
	c.latency = period / 2 // no link is that long
	c.run(2*pace.MaxMassStartPeriods*period, nil)
	if i := slices.IndexFunc(c.nodes, func(n *testNode) bool { return !n.pace.InMassStart() }); i >= 0 {
		t.Errorf("the crowd has ended for %s", c.nodes[i].cfg.ID)
	}
	c.run((pace.MaxSlowMassStartPeriods-2*pace.MaxMassStartPeriods+2)*period, nil)
	if i := slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.pace.InMassStart() }); i >= 0 {
		t.Errorf("the crowd has not ended for %s", c.nodes[i].cfg.ID)
	}

	c.run(pace.MaxMassStartPeriods*period, nil)
	c.startMany(30)
	if !c.run(period, func() bool { return c.nodes[0].pace.IsBusy() }) {
		t.Error("the long crowd prevents the next one")
	}
}

func TestStalledSeedOfAMassStartWithPartnersIsNotAccused(t *testing.T) {
	c := massStartWithPartners(t, 5)
	seed := c.nodes[0]
	c.run(period/10, nil)
	alone := slices.DeleteFunc(slices.Clone(c.nodes), func(n *testNode) bool { return n.pace.MayContact(pace.OthersThanSeed) || len(n.table.Heard()) > 1 })
	c.pause(seed, c.now.Add(2*pauseTolerance))
	c.run(2*pauseTolerance, nil)
	if len(alone) == 0 || slices.ContainsFunc(alone, func(n *testNode) bool { return n.pace.MayContact(pace.OthersThanSeed) }) {
		t.Errorf("of %d nodes that have heard only the seed, not all wait for it", len(alone))
	}
	c.run(pace.MaxPausePeriods*period+restTime, nil)
	if refutations := seed.Stats().Refutations; refutations > 0 || !c.allSee(40, StatusUp) {
		t.Errorf("%d refutations; all are Up: %v", refutations, c.allSee(40, StatusUp))
	}
}

func TestSeedThatRunsLateIsBusy(t *testing.T) {
	c := partnered(t, 6, 3)
	seed := c.nodes[0]
	c.pause(seed, c.now.Add(period*3/2))
	c.run(2*period, nil)
	c.startMany(1)
	if c.run(pace.LatePeriods*period, func() bool { return seed.pace.IsBusy() }) {
		t.Error("a node that did not wait makes the seed busy")
	}
	c.pause(seed, c.now.Add(period*3/2))
	c.startMany(1)
	c.within(2*period, "the seed is busy", func() bool { return seed.pace.IsBusy() })
}

func TestBusySeedWithPartnersNamesNoOthers(t *testing.T) {
	c := partnered(t, 7, 8)
	c.spy = func(_ *testNode, out Outbound, _ int) {
		if ack := out.Envelope.JoinAck; ack != nil && ack.DeputyPort != 0 {
			t.Fatal("a joining node is to make a second handshake")
		}
	}
	c.startMany(40)
	c.within(restTime, "all are Up", func() bool { return c.allSee(48, StatusUp) })
}

func TestNodeWithPartnersRepeatsItsJoinLessAndLess(t *testing.T) {
	c := newCluster(t, 8)
	c.configure = withPartners
	n := c.start(c.config(1), addressOf(0))
	c.run(gossipInterval*3/4*(1<<6-1)-time.Millisecond, nil)
	if sent := n.Stats().JoinsSent; sent > 6 {
		t.Errorf("%d Joins", sent)
	}
}

func TestSilentSeedIsExcusedForAWhile(t *testing.T) {
	c := massStartWithPartners(t, 9)
	seed := c.nodes[0]
	c.within(2*restTime, "the crowd has ended", func() bool {
		return c.allSee(40, StatusUp) && !slices.ContainsFunc(c.nodes, func(n *testNode) bool { return n.pace.InMassStart() })
	})
	c.pause(seed, c.now.Add(pauseTolerance))
	c.run(pauseTolerance+period, nil)
	if refutations := seed.Stats().Refutations; refutations > 0 {
		t.Errorf("%d refutations", refutations)
	}
	c.crash(seed)
	c.within(pace.SeedGracePeriods*period+detectTime, "dead", func() bool { return c.everywhere(seed.cfg.ID, StatusDead) })
}

func TestDistantZoneDoesNotProlongAMassStart(t *testing.T) {
	c := newCluster(t, 10)
	c.configure = func(cfg *Config) { cfg.Partners, cfg.Zone = true, cfg.ID }
	c.grow(40)
	c.run(period/10, nil)
	c.latency = period / 16
	c.run(pace.MaxMassStartPeriods*period, nil)
	if i := slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.pace.InMassStart() }); i >= 0 {
		t.Errorf("the crowd has not ended for %s", c.nodes[i].cfg.ID)
	}
}

func TestNodeOfAMassStartDoesNotGossipItsStartToItsBusySeed(t *testing.T) {
	c := massStartWithPartners(t, 11)
	c.run(period/10, nil)
	n, copies := c.start(c.config(40), addressOf(0)), 0
	c.spy = func(from *testNode, out Outbound, _ int) {
		if e := out.Envelope; from == n && e.Delta != nil && e.Ack == 0 {
			copies++
		}
	}
	c.within(restTime, "all are Up", func() bool { return c.allSee(41, StatusUp) })
	if copies > 2 {
		t.Errorf("%d envelopes with its record, want one when it is Joining and one when it is Up", copies)
	}
}
