package membership

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// converged returns the Converged events of a node.
func (n *testNode) converged() []Converged { return eventsOf[Converged](n) }

func TestAwaitConvergedReportsWhenAllMembersHaveAChange(t *testing.T) {
	c := formed(t, 60, 40, nil)
	n, changed := c.nodes[7], c.nodes[3]
	n.events = nil
	if err := changed.SetZone(c.now, "elsewhere"); err != nil {
		t.Fatal(err)
	}
	c.step(changed)
	n.AwaitConverged(c.now, true)
	c.step(n)
	var event Converged
	c.within(showTime+2*gossipInterval, "the event", func() bool {
		for _, event = range n.converged() {
			if event.Hash == changed.table.ViewHash() {
				return true
			}
		}
		return false
	})
	for _, node := range c.nodes {
		if node.table.ViewHash() != event.Hash {
			t.Errorf("%s does not have the change", node.cfg.ID)
		}
	}
	if event.Members != 40 || event.Version != n.View().Version {
		t.Errorf("event %+v", event)
	}
}

func TestNodeProbesForConvergenceOnlyWhileItIsAwaited(t *testing.T) {
	c := formed(t, 61, 24, nil)
	c.run(20*time.Second, nil)
	n := c.nodes[0]
	// The number of acks depends on the probes of the others.
	sentInTenPeriods := func() (sent int) {
		c.spy = func(from *testNode, out Outbound, _ int) {
			if from == n && out.Envelope.Ack == 0 {
				sent++
			}
		}
		c.run(10*period, nil)
		c.spy = nil
		return sent
	}
	idle := sentInTenPeriods()
	if idle != 10 {
		t.Errorf("%d datagrams in 10 idle periods", idle)
	}
	n.events = nil
	n.AwaitConverged(c.now, true)
	c.step(n)
	c.within(3*hopTime, "an event without a change", func() bool { return len(n.converged()) == 1 })
	n.AwaitConverged(c.now, false)
	if sent := sentInTenPeriods(); sent != idle {
		t.Errorf("%d datagrams in 10 periods after the wait, %d before it", sent, idle)
	}
}

func TestConvergenceWaitsForAllLiveMembers(t *testing.T) {
	c := formed(t, 62, 6, nil)
	n := c.nodes[0]
	c.crash(c.nodes[5])
	if err := n.SetZone(c.now, "moved"); err != nil {
		t.Fatal(err)
	}
	n.events = nil
	n.AwaitConverged(c.now, true)
	c.step(n)
	c.run(2*time.Second, nil)
	if events := n.converged(); len(events) > 0 {
		t.Fatalf("%+v, although a crashed member does not have the change", events)
	}
	c.within(detectTime+showTime-2*time.Second, "the event after the death of the member", func() bool {
		events := n.converged()
		return len(events) > 0 && events[0].Members == 5
	})
}

func TestConvergenceWaitsAreMeasured(t *testing.T) {
	c := formed(t, 65, 5, nil)
	n := c.nodes[0]
	waits := &n.stats.ConvergenceWaits
	// wait changes the node and awaits the event. A second call joins a slow wait.
	wait := func(zone string) time.Duration {
		t.Helper()
		start := c.now
		n.events = nil
		if err := n.SetZone(c.now, zone); err != nil {
			t.Fatal(err)
		}
		n.AwaitConverged(c.now, true)
		c.step(n)
		if !c.run(500*time.Millisecond, func() bool { return len(n.converged()) > 0 }) {
			n.AwaitConverged(c.now, true)
			c.within(detectTime+showTime, "the event", func() bool { return len(n.converged()) > 0 })
		}
		return c.now.Sub(start)
	}

	quick := wait("a")
	if waits.Count != 1 || waits.Sum != quick || quick > 250*time.Millisecond || waits.Buckets[1] != 1 {
		t.Errorf("after a wait of %v: %+v", quick, waits)
	}
	if err := n.SetZone(c.now, "b"); err != nil { // causes another event for the same wait
		t.Fatal(err)
	}
	c.run(10*time.Second, nil)
	n.AwaitConverged(c.now, false)
	c.run(30*time.Second, nil)
	if waits.Count != 1 {
		t.Errorf("after events without a further wait: %+v", waits)
	}

	quick += wait("c")
	c.run(time.Second, nil)
	c.crash(c.nodes[4])
	slow := wait("d") // begins before the driver has ended the last wait
	if waits.Count != 3 || waits.Sum != quick+slow || slow < time.Second || waits.Buckets[3] != 2 || waits.Buckets[6] != 3 {
		t.Errorf("after waits of %v and %v: %+v", quick, slow, waits)
	}

	n.AwaitConverged(c.now, true)
	n.AwaitConverged(c.now, false)
	n.events = nil
	c.within(probeRoundTime(3), "an event that is not awaited", func() bool { return len(n.converged()) > 0 })
	if waits.Count != 3 {
		t.Errorf("after a wait that was given up: %+v", waits)
	}
}

func TestSingleNodeIsConverged(t *testing.T) {
	c := newCluster(t, 63)
	n := c.start(c.config(0))
	c.run(time.Second, nil)
	if events := n.converged(); len(events) != 1 || events[0].Members != 1 {
		t.Errorf("events %+v", events)
	}
	if a := n.Agreement(c.now); a != (Agreement{Ratio: 1}) {
		t.Errorf("agreement %+v", a)
	}
}

func TestAgreementIsTheShareOfMembersWithEqualTables(t *testing.T) {
	c := formed(t, 64, 10, nil)
	c.run(20*time.Second, nil)
	n := c.nodes[0]
	// The regular probes of ten periods reach only some of the members.
	probeAll := func() {
		for _, other := range c.nodes[1:] {
			n.begin(c.now)
			n.detector.probe(n.livePeer(other.key))
			c.step(n)
		}
		c.run(exchangeTime, nil)
	}
	probeAll()
	if a := n.Agreement(c.now); a != (Agreement{Members: 9, Ratio: 1}) {
		t.Errorf("without a change: %+v", a)
	}
	if err := n.SetZone(c.now, "moved"); err != nil {
		t.Fatal(err)
	}
	if a := n.Agreement(c.now); a.Ratio != 1 || a.Members != 0 {
		t.Errorf("after a change that no other member has: %+v", a)
	}
	if err := c.nodes[1].Quarantine(c.now, QuarantineTarget{ID: c.nodes[2].cfg.ID}, time.Hour); err != nil {
		t.Fatal(err)
	}
	n.AwaitConverged(c.now, true)
	c.run(5*time.Second, nil)
	probeAll() // the last datagram of a member may be one that another has overtaken
	if a := n.Agreement(c.now); a != (Agreement{Members: 9, Ratio: 8.0 / 9}) {
		t.Errorf("with one member that hides another: %+v", a)
	}
	if a := n.Agreement(c.now.Add(10*time.Second + 1)); a.Members != 0 || a.Ratio != 1 {
		t.Errorf("after ten periods without a datagram: %+v", a)
	}
}

// observer starts an observer.
func (c *cluster) observer(i int, seeds ...netip.AddrPort) *testNode {
	cfg := c.config(i)
	cfg.Observer = true
	return c.start(cfg, seeds...)
}

// sees reports whether an observer's view equals a member's.
func (n *testNode) sees(member *testNode) bool {
	return n.Joined() && n.table.Digest() == member.table.Digest() && n.View().Hash == member.View().Hash &&
		n.View().Len() == member.View().Len()
}

func TestObserverSeesAllMembersAndIsInNoView(t *testing.T) {
	c := formed(t, 110, 40, nil)
	o := c.observer(100, addressOf(0))
	took := c.within(exchangeTime, "the observer sees all members", func() bool { return o.sees(c.nodes[0]) })
	t.Logf("it saw 40 members after %v", took)
	for _, n := range c.nodes[:40] {
		if n.table.Lookup(o.key) != nil {
			t.Fatalf("%s has a record of the observer", n.cfg.ID)
		}
	}
	if _, isMember := o.View().Get(o.cfg.ID); isMember || o.Generation() != 0 {
		t.Error("the observer is in its own view")
	}
	// One member changes, one joins, one leaves and one crashes.
	if err := c.nodes[3].SetZone(c.now, "elsewhere"); err != nil {
		t.Fatal(err)
	}
	c.step(c.nodes[3])
	joiner := c.start(c.config(41), addressOf(1))
	leaver, victim := c.nodes[10], c.nodes[20]
	if err := leaver.Leave(c.now); err != nil {
		t.Fatal(err)
	}
	c.crash(victim)
	c.within(detectTime+pollTime+pendingTime, "the observer sees all changes", func() bool {
		m, _ := o.View().Get("node-003")
		return m.Zone == "elsewhere" && o.statusOf(joiner.cfg.ID) == StatusUp &&
			o.statusOf(leaver.cfg.ID) == StatusRemoved && o.statusOf(victim.cfg.ID) == StatusDead && o.sees(c.nodes[0])
	})
	c.check()
}

func TestQuietObserverCostsOneProbeAndOneAckPerPeriod(t *testing.T) {
	c := formed(t, 111, 16, nil)
	o := c.observer(100, addressOf(0))
	c.within(exchangeTime, "the observer sees all members", func() bool { return o.sees(c.nodes[0]) })
	c.run(5*time.Second, nil)
	probes, bytes := 0, 0
	c.spy = func(from *testNode, out Outbound, size int) {
		if from == o {
			env := out.Envelope
			if env.Probe == 0 || env.BucketFingerprints != nil || env.Flags&uint32(hearsayv1.EnvelopeFlagNoRecord) == 0 {
				t.Fatalf("the observer sends %+v", env)
			}
			probes, bytes = probes+1, bytes+size
		} else if out.Target == o.at {
			if out.Envelope.Ack == 0 || out.Envelope.Delta != nil {
				t.Fatalf("the observer receives %+v", out.Envelope)
			}
			bytes += size
		}
	}
	c.run(20*time.Second, nil)
	if probes < 19 || probes > 21 || bytes > 80*21 {
		t.Errorf("%d probes and %d bytes in 20 periods", probes, bytes)
	}
}

func TestObserverAccusesNoMember(t *testing.T) {
	c := formed(t, 112, 6, nil)
	o := c.observer(100, addressOf(0))
	c.within(exchangeTime, "the observer sees all members", func() bool { return o.sees(c.nodes[0]) })
	c.cut = func(from, to netip.AddrPort) bool { return from == o.at || to == o.at }
	c.run(2*time.Minute, nil)
	if s := o.Stats(); s.Accusations != 0 || s.Declared != 0 || o.table.LiveCount() != 6 || o.Forget(c.now, "node-001") {
		t.Errorf("%d accusations, %d verdicts, and %d of 6 members live in the table", s.Accusations, s.Declared, o.table.LiveCount())
	}
	// Meanwhile, other members replace all but its seed.
	for i := 1; i < 6; i++ {
		if err := c.nodes[i].Leave(c.now); err != nil {
			t.Fatal(err)
		}
		c.step(c.nodes[i])
	}
	for i := 11; i < 16; i++ {
		c.start(c.config(i), addressOf(0))
	}
	c.run(5*time.Second, nil)
	c.cut = nil
	c.within(seedTime+observerSilence*period, "the observer sees the new members", func() bool { return o.sees(c.nodes[0]) })
}

// A lone survivor accuses no member: it may be cut off itself. The polls of an observer show
// that it is not.
func TestObserverSeesCrashOfOneOfTwoMembers(t *testing.T) {
	c := formed(t, 116, 2, nil)
	o := c.observer(100, addressOf(0))
	c.within(exchangeTime, "the observer sees both members", func() bool { return o.sees(c.nodes[0]) })
	c.crash(c.nodes[1])
	c.within(detectTime+pendingTime, "the observer sees the crash", func() bool {
		return o.statusOf("node-001") == StatusDead && o.sees(c.nodes[0])
	})
	if c.nodes[0].partition.IsIsolated() {
		t.Error("the survivor is isolated, although an observer reaches it")
	}
}

// withDeadMember returns a cluster whose last member is dead.
func withDeadMember(t *testing.T, members int) (c *cluster, id string) {
	c = formed(t, 118, members, nil)
	dead := c.nodes[members-1]
	c.crash(dead)
	c.within(2*detectTime, "all members see the crash", func() bool {
		return !slices.ContainsFunc(c.nodes[:members-1], func(n *testNode) bool { return n.statusOf(dead.cfg.ID) != StatusDead })
	})
	return c, dead.cfg.ID
}

func TestObserverKnowsTheDeadWhenItHasJoined(t *testing.T) {
	for _, members := range testenv.Size([]int{3}, []int{3, 12, downloadSize + 2}) {
		c, id := withDeadMember(t, members)
		for lost := range maxDeadQuestions / 2 { // a challenge can take one more
			c.alter = func(_ netip.AddrPort, env *hearsayv1.Envelope) {
				if env.SyncRequest != nil && env.SyncRequest.WantsDead && lost > 0 {
					env.SyncRequest, lost = nil, lost-1
				}
			}
			o := c.observer(len(c.nodes), addressOf(0))
			c.within(detectTime, "the observer joins", o.Joined)
			if status := o.statusOf(id); status != StatusDead {
				t.Errorf("of %d members, the dead one is %v", members, status)
			}
		}
	}
}

func TestObserverLearnsThatADeadMemberIsForgotten(t *testing.T) {
	c, id := withDeadMember(t, 3)
	o := c.observer(100, addressOf(0))
	c.within(exchangeTime, "the observer sees the death", func() bool { return o.statusOf(id) == StatusDead })
	c.nodes[0].Forget(c.now, id)
	c.within(deadRefreshPeriods*DefaultProbeInterval+pollTime, "the observer sees the removal", func() bool { return o.statusOf(id) == StatusRemoved })
}

func TestObserverJoinsMembersThatIgnoreItsQuestionForTheDead(t *testing.T) {
	c, _ := withDeadMember(t, 3)
	c.alter = func(_ netip.AddrPort, env *hearsayv1.Envelope) {
		if env.SyncRequest != nil {
			env.SyncRequest.WantsDead = false
		}
	}
	o := c.observer(100, addressOf(0))
	c.within(o.Coordinator.cfg.GossipInterval, "the observer joins without a second attempt", o.Joined)
}

func TestObserverSeesCrashSoonAfterMembers(t *testing.T) {
	c := formed(t, 117, 12, nil)
	o := c.observer(100, addressOf(0))
	c.within(exchangeTime, "the observer sees all members", func() bool { return o.sees(c.nodes[0]) })
	c.crash(c.nodes[5])
	c.within(detectTime, "a member sees the crash", func() bool { return c.nodes[0].statusOf("node-005") == StatusDead })
	c.within(pollTime+pendingTime, "the observer sees the crash", func() bool { return o.statusOf("node-005") == StatusDead })
}

func TestObserverWaitsForSeedsAndLeavesAtOnce(t *testing.T) {
	c := newCluster(t, 113)
	o := c.observer(100)
	c.run(10*time.Second, nil)
	if o.Joined() || o.View().Len() != 0 {
		t.Fatal("joined without a seed")
	}
	first := c.start(c.config(0))
	o.SetSeeds(c.now, []netip.AddrPort{first.at})
	c.step(o)
	c.within(exchangeTime, "the observer sees the first member", func() bool { return o.sees(first) && o.View().Len() == 1 })
	if err := o.Leave(c.now); err != nil || !o.Left() {
		t.Errorf("leave: %v, left %v", err, o.Left())
	}
}

func TestObserverSeesAllMembersAfterPacketLoss(t *testing.T) {
	c := newCluster(t, 114)
	c.loss = 0.2
	c.grow(24)
	o := c.observer(100, addressOf(0), addressOf(1))
	c.within(lossyJoinTime, "all Up", func() bool {
		for _, n := range c.nodes[:24] {
			if n.View().Len() != 24 {
				return false
			}
		}
		return true
	})
	c.loss = 0
	c.within(repairTime, "the observer sees all members", func() bool { return o.sees(c.nodes[0]) && o.View().Len() == 24 })
}

// While an observer is disconnected, other members replace all that it knows. It finds them through a
// seed that did not exist before.
func TestObserverReturnsThroughASeed(t *testing.T) {
	c := formed(t, 115, 3, nil)
	o := c.observer(100, addressOf(0), addressOf(9))
	c.within(exchangeTime, "the observer sees all members", func() bool { return o.sees(c.nodes[0]) })
	c.cut = func(from, to netip.AddrPort) bool { return from == o.at || to == o.at }
	c.leaveAll(c.nodes[:3])
	c.run(10*time.Second, nil)
	c.cut = nil
	fresh := c.start(c.config(9))
	c.within(seedTime, "the observer sees the new member", func() bool { return o.sees(fresh) })
}

// leaveAll lets nodes leave at the same time.
func (c *cluster) leaveAll(nodes []*testNode) {
	c.t.Helper()
	for _, n := range nodes {
		if err := n.Leave(c.now); err != nil {
			c.t.Fatal(err)
		}
		c.step(n)
	}
}

// Each answer takes longer than the usual wait for it.
func TestMembersAgreeOverSlowLinks(t *testing.T) {
	c := formed(t, 4713, 4, nil)
	c.latency = 110 * time.Millisecond
	n := c.start(c.config(9))
	r := n.RequestJoin(c.now, []netip.AddrPort{addressOf(0)})
	c.step(n)
	c.within(3*4*c.latency, "the clusters are merged", r.Done)
	c.run(10*time.Second, nil)
	n.begin(c.now)
	n.agreement.roundTrip = 0
	n.agreement.compareWithSome()
	c.step(n)
	c.within(settlingMatches*(4*c.latency+gossipInterval)+period, "five answers have counted", func() bool { return n.agreement.matches == settlingMatches })
}
