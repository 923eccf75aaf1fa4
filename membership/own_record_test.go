package membership

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestAccusedMemberRefutes(t *testing.T) {
	c := formed(t, 7, 5, nil)
	victim, accuser := c.nodes[3], c.nodes[1]
	accuser.detector.accuse(accuser.table.Lookup(victim.key), hearsayv1.EvidenceSilence)
	c.step(accuser)
	c.within(showTime, "a greater incarnation everywhere", func() bool {
		for _, n := range c.up() {
			if m, _ := n.View().Get(victim.cfg.ID); m.Incarnation != 1 || m.Status != StatusUp {
				return false
			}
		}
		return true
	})
	c.run(10*time.Second, nil)
	if !c.allSee(5, StatusUp) || slices.ContainsFunc(c.nodes[0].events, isDead) {
		t.Fatal("the refutation does not last")
	}
}

func TestExhaustedIncarnationStartsANewGeneration(t *testing.T) {
	c := formed(t, 8, 3, nil)
	victim, accuser := c.nodes[2], c.nodes[0]
	old := victim.Generation()
	rec := accuser.table.Lookup(victim.key).Record()
	rec.Incarnation, rec.Verdict = 1<<32-1, hearsayv1.VerdictDead
	if _, _, err := accuser.table.Merge(c.now, &rec); err != nil {
		t.Fatal(err)
	}
	accuser.detector.noteRecord(accuser.table.Lookup(victim.key))
	accuser.updates.broadcast(sendqueue.ID{Subject: victim.key}, 0, false)
	c.step(accuser)
	c.within(showTime, "a new generation everywhere", func() bool { return victim.Generation() > old && c.allSee(3, StatusUp) })
}

func TestRestartTakesTheNextGeneration(t *testing.T) {
	for name, wait := range map[string]time.Duration{"before": 10 * time.Millisecond, "after": 8 * time.Second} {
		t.Run(name+" its death is detected", func(t *testing.T) {
			c := formed(t, 9, 5, nil)
			old := c.nodes[2]
			c.crash(old)
			c.run(wait, nil)
			cfg := old.cfg
			cfg.Seed[0]++ // a restarted process has other random numbers
			fresh := c.start(cfg, addressOf(0), addressOf(1))
			took := c.within(joinTime, "the new generation is Up everywhere", func() bool { return fresh.Joined() && c.allSee(5, StatusUp) })
			t.Logf("took %v", took)
			if was, is := Generation(old.Generation()), Generation(fresh.Generation()); is.Counter() != was.Counter()+1 {
				t.Fatalf("generation %v after %v", is, was)
			}
			if fresh.Stats().Generations != 0 {
				t.Fatal("it needed more than one generation")
			}
		})
	}
}

func TestGenerationIsAboveThePersistedCounter(t *testing.T) {
	c := newCluster(t, 10)
	c.configure = func(cfg *Config) { cfg.MinCounter = 41 }
	n := c.grow(1)[0]
	if g := Generation(n.Generation()); g.Counter() != 42 {
		t.Fatalf("generation %v", g)
	}
	for i := 1; i < 4; i++ {
		c.start(c.config(i), addressOf(0))
	}
	c.within(joinTime, "all Up", func() bool { return c.allSee(4, StatusUp) })
	for _, n := range c.nodes {
		if g := Generation(n.Generation()); g.Counter() != 42 {
			t.Fatalf("%s: generation %v", n.cfg.ID, g)
		}
	}
}

// A node returns at another address, without its persisted counter, through a seed that does not
// know it. Its old record has a greater generation. No process answers at the old address.
func TestRestartedNodeOutranksItsSilentOldGeneration(t *testing.T) {
	c := formed(t, 11, 4, func(cfg *Config) {
		if cfg.ID == "node-003" {
			cfg.MinCounter = 7
		}
	})
	old := c.nodes[3]
	c.crash(old)
	c.run(100*time.Millisecond, nil)
	cfg := old.cfg
	cfg.Seed[0]++
	cfg.MinCounter = 0
	cfg.Endpoints = []Endpoint{{Network: "udp", Address: addressOf(77)}}
	c.start(c.config(50))
	fresh := c.start(cfg, addressOf(50))
	c.within(exchangeTime, "joined through the lone seed", fresh.Joined)
	if g := Generation(fresh.Generation()); g.Counter() != 1 {
		t.Fatalf("generation %v", g)
	}
	fresh.SetSeeds(c.now, []netip.AddrPort{addressOf(50), addressOf(0)})
	took := c.within(reconnectTime+pauseTolerance+3*period, "one cluster", func() bool { return c.allSee(5, StatusUp) })
	if g := Generation(fresh.Generation()); g.Counter() != 9 {
		t.Fatalf("generation %v", g)
	}
	t.Logf("took %v", took)
}

func TestRemovedMemberReturnsWithANewGeneration(t *testing.T) {
	c := formed(t, 13, 4, nil)
	victim, other := c.nodes[2], c.nodes[1]
	old := victim.Generation()
	if other.Forget(c.now, victim.cfg.ID) {
		t.Fatal("Forget removes a live member")
	}
	e := other.table.Lookup(victim.key)
	if _, err := other.table.MergeVerdict(c.now, e.Subject(), hearsayv1.VerdictRemoved); err != nil {
		t.Fatal(err)
	}
	other.detector.noteRecord(e)
	other.updates.broadcast(sendqueue.ID{Subject: victim.key}, 0, false)
	c.step(other)
	c.within(showTime, "Up everywhere", func() bool { return victim.Generation() > old && c.allSee(4, StatusUp) })
	if !slices.Contains(victim.events, Event(Evicted{Old: old, New: victim.Generation()})) {
		t.Fatalf("no Evicted event in %v", victim.events)
	}
}

func TestNewGenerationIsSentBeforeOtherUpdates(t *testing.T) {
	c := formed(t, 15, 30, nil)
	n := c.nodes[0]
	for _, other := range c.nodes[1:] {
		n.updates.broadcast(sendqueue.ID{Subject: other.key}, 0, false)
	}
	n.own.renewGeneration(0)
	d := n.newEnvelope(destination{address: addressOf(99)})
	n.updates.fill(d, nil)
	if len(d.records) == 0 || d.records[0].ID != n.cfg.ID {
		t.Errorf("%s is sent first", d.records[0].ID)
	}
}

// requireEqualStatuses runs the cluster for d. At all times, all nodes must show the member
// with the same status, the member itself included. Suspect counts as Up.
func (c *cluster) requireEqualStatuses(d time.Duration, member *testNode) {
	c.t.Helper()
	c.run(d, func() bool {
		want := member.statusOf(member.cfg.ID).Live()
		for _, n := range c.up() {
			if got := n.statusOf(member.cfg.ID); got.Live() != want {
				c.t.Fatalf("after %v, %s shows the member %v, and the member shows itself live: %v", time.Duration(c.now), n.cfg.ID, got, want)
			}
		}
		return false
	})
}

func TestReturningMemberKnowsThatItWasDead(t *testing.T) {
	for _, test := range []struct {
		name string
		// isCut reports whether datagrams to and from the member are lost.
		isCut func(fromMember, toMember bool) bool
	}{
		{"no link", func(from, to bool) bool { return from || to }},
		{"receives only", func(from, _ bool) bool { return from }},
		{"sends only", func(_, to bool) bool { return to }},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := formed(t, 12, 8, nil)
			member := c.nodes[5]
			id := member.cfg.ID
			c.cut = func(from, to netip.AddrPort) bool { return test.isCut(from == member.at, to == member.at) }
			c.run(14*time.Second, nil)
			// Reconnect attempts bring the verdict, but at random times.
			teller := c.nodes[0]
			to, _ := teller.peers.route(teller.table.Lookup(member.key))
			teller.begin(c.now)
			teller.updates.sendProbe(to, teller.random.sequence())
			c.step(teller)
			c.run(time.Second, nil)
			if status := member.statusOf(id); test.name == "receives only" && status != StatusDead {
				t.Errorf("during the fault the member is %v in its own view", status)
			}
			c.cut = nil
			if test.name == "no link" { // only a link that works in one direction counts as faulty
				c.within(nextProbeTime+returnTime, "the member is back", func() bool { return c.allSee(8, StatusUp) })
				if len(eventsOf[Returned](member)) != 1 || len(eventsOf[ReturnDelayed](member)) != 0 {
					t.Errorf("events %v", member.events)
				}
				return
			}
			c.run(nextProbeTime+period/2, nil) // it checks its link first
			if delays := eventsOf[ReturnDelayed](member); len(delays) != 1 {
				t.Errorf("%d events ReturnDelayed, want 1", len(delays))
			}
			if !c.everywhere(id, StatusDead) {
				t.Fatal("the member is not dead at all others")
			}
			c.requireEqualStatuses(10*time.Second, member)
			c.within(firstPenalty-10*time.Second+returnTime, "the member is back", func() bool { return c.allSee(8, StatusUp) })
		})
	}
}

// Over connections, a member can reach the node some seconds before the node's own dials succeed.
func TestOutageThatEndsInOneDirectionFirstDelaysNoReturn(t *testing.T) {
	c := formed(t, 12, 8, nil)
	member, teller := c.nodes[5], c.nodes[0]
	c.cut = func(from, to netip.AddrPort) bool { return from == member.at || to == member.at }
	c.run(20*time.Second, nil)

	c.cut = func(from, _ netip.AddrPort) bool { return from == member.at }
	teller.begin(c.now)
	teller.updates.greet(teller.table.Lookup(member.key))
	c.step(teller)
	c.run(5*time.Second, nil)

	c.cut = nil
	c.within(firstPenalty/2, "the member is back", func() bool { return c.allSee(8, StatusUp) })
}

// The verdict can come from a member that has heard nothing during the outage, such as one with the same fault.
func TestOneWayOutageCountsWhoeverBringsTheVerdict(t *testing.T) {
	c := formed(t, 12, 8, nil)
	member, teller := c.nodes[5], c.nodes[0]
	c.cut = func(from, to netip.AddrPort) bool { return to == member.at || from == member.at && to == teller.at }
	c.run(20*time.Second, nil)

	c.cut = func(from, to netip.AddrPort) bool { return to == member.at && from != teller.at }
	teller.begin(c.now)
	teller.updates.greet(teller.table.Lookup(member.key))
	c.step(teller)
	c.within(period, "all have the refutation", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *testNode) bool { return !n.table.Lookup(member.key).Live() })
	})
	c.run(period/20, nil) // for datagrams on their way
	c.cut = nil

	c.run(firstPenalty-period, nil)
	if !c.everywhere(member.cfg.ID, StatusDead) {
		t.Fatal("the member has returned early")
	}
	c.within(period+nextProbeTime+returnTime, "the member is back", func() bool { return c.allSee(8, StatusUp) })
	if delays := eventsOf[ReturnDelayed](member); len(delays) != 1 {
		t.Errorf("%d events ReturnDelayed, want 1", len(delays))
	}
}

// An attacker or a member with bad links can declare a healthy member dead. The member has
// noticed no silence, and returns at once.
func TestWrongVerdictDelaysNoReturn(t *testing.T) {
	c := formed(t, 13, 8, nil)
	member := c.nodes[5]
	for _, n := range c.nodes {
		if n != member {
			n.declareElsewhere(t, member)
		}
	}
	c.within(period+spreadTime, "the member is live in all tables", func() bool {
		for _, n := range c.nodes {
			if !n.table.Lookup(member.key).Live() {
				return false
			}
		}
		return true
	})
	c.requireEqualStatuses(10*time.Second, member)
	if delays := eventsOf[ReturnDelayed](member); len(delays) != 0 {
		t.Errorf("%d events ReturnDelayed", len(delays))
	}
}

// A hostile member can remove another one. The victim starts a new generation, and users see no
// change.
func TestFalseRemovalIsNotVisible(t *testing.T) {
	c := formed(t, 16, 8, nil)
	member, liar := c.nodes[5], c.nodes[1]
	for range 20 {
		rec := member.table.Self().Record()
		rec.Verdict = hearsayv1.VerdictRemoved
		for _, n := range c.nodes {
			if n != member && n != liar {
				env := &hearsayv1.Envelope{Sender: liar.key, Generation: liar.nonce, Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{rec}}}
				n.Handle(c.now, Inbound{Source: liar.at, Network: "udp", Version: 1, Envelope: env})
				c.step(n)
			}
		}
		c.run(time.Second, func() bool {
			if !c.everywhere(member.cfg.ID, StatusUp) {
				t.Fatal("the removal is visible")
			}
			return false
		})
	}
}

func TestQuarantineOnOneNodePreventsConvergedOnAll(t *testing.T) {
	c := formed(t, 14, 4, nil)
	n, other := c.nodes[0], c.nodes[1]
	if err := n.Quarantine(c.now, QuarantineTarget{ID: c.nodes[3].cfg.ID}, 20*time.Second); err != nil {
		t.Fatal(err)
	}
	c.run(2*time.Second, nil)
	count := len(other.converged())
	other.AwaitConverged(c.now, true)
	c.run(10*time.Second, nil)
	if got := len(other.converged()); got != count {
		t.Errorf("%d events Converged during the quarantine", got-count)
	}
	if a := other.Agreement(c.now); a.Ratio == 1 {
		t.Errorf("agreement %v during the quarantine", a)
	}
	c.within(8*time.Second+2*showTime, "Converged after the quarantine", func() bool { return len(other.converged()) > count })
}

// AwaitConverged must not report a view that includes a member which has just crashed.
func TestAwaitConvergedWaitsForADetection(t *testing.T) {
	c := formed(t, 15, 5, nil)
	n, crashed := c.nodes[0], c.nodes[4]
	crashed.down = true
	n.events = nil
	n.AwaitConverged(c.now, true)
	c.within(detectTime+showTime, "Converged", func() bool { return len(n.converged()) > 0 })
	if status := n.statusOf(crashed.cfg.ID); status != StatusDead {
		t.Errorf("Converged while the crashed member is %v", status)
	}
}

func TestContactFindsSilencesAndPauses(t *testing.T) {
	k := silences{tolerance: 2 * time.Second, period: time.Second}
	k.answered(1)
	if k.isSilent(Instant(2 * time.Second)) {
		t.Error("silent before the tolerance has passed")
	}
	now := Instant(1).Add(2 * time.Second)
	if s := k.current(now); s.length != 2*time.Second || s.isPause {
		t.Errorf("the silence is %+v", s)
	}
	k.answered(now)
	for range 60 {
		if s := k.recent(now); s.length != 2*time.Second {
			t.Errorf("the last silence is %+v", s)
		}
		now = now.Add(time.Second)
		k.answered(now)
	}
	if s := k.recent(now.Add(1)); s != (silence{}) {
		t.Errorf("an old silence is recent: %+v", s)
	}
	k.idle(10 * time.Second)
	if s := k.recent(now.Add(11 * time.Second)); s.length != 11*time.Second || !s.isPause {
		t.Errorf("after a pause, the silence is %+v", s)
	}
	if s := k.current(now.Add(12 * time.Second)); s.isPause {
		t.Error("a silence of 2 s after a pause is part of the pause")
	}
}

// startAt starts a node that publishes one address and is at another one.
func (c *cluster) startAt(i int, published, at netip.AddrPort) *testNode {
	c.t.Helper()
	cfg := c.config(i)
	cfg.Endpoints[0].Address = published
	coordinator, err := New(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	n := &testNode{Coordinator: coordinator, cfg: cfg, at: at}
	c.nodes = append(c.nodes, n)
	n.SetSeeds(c.now, []netip.AddrPort{addressOf(0)})
	if err := n.Join(c.now); err != nil {
		c.t.Fatal(err)
	}
	c.step(n)
	return n
}

// adopt lets a node publish another address, as its driver does.
func (c *cluster) adopt(n *testNode, address netip.AddrPort) {
	c.t.Helper()
	if err := n.SetEndpoints(c.now, []Endpoint{{Network: "udp", Address: address}}); err != nil {
		c.t.Fatal(err)
	}
	c.step(n)
}

// changesOf returns how often a node has shown another status of a member that was Up.
func (n *testNode) changesOf(id string) (changes, deaths int) {
	for _, e := range n.events {
		change, ok := e.(MemberStatusChanged)
		if !ok || change.Member.ID != id || change.From == StatusUnknown || change.From == StatusJoining {
			continue
		}
		if changes++; change.Member.Status == StatusDead {
			deaths++
		}
	}
	return changes, deaths
}

// expectChanges checks how often the other nodes have shown another status of a member, and that no
// other member had one.
func (c *cluster) expectChanges(n *testNode, most int) {
	c.t.Helper()
	for _, viewer := range c.nodes {
		for _, shown := range c.nodes {
			changes, deaths := viewer.changesOf(shown.cfg.ID)
			if limit := map[bool]int{true: most}[shown == n]; viewer != n && changes > limit {
				c.t.Errorf("%d nodes: %s has shown %d changes and %d deaths of %s, want at most %d",
					len(c.nodes), viewer.cfg.ID, changes, deaths, shown.cfg.ID, limit)
			}
		}
	}
}

// In an hour, a member that no other member reaches becomes suspect and dead, and stays dead.
func TestUnreachedMemberIsDeadOnce(t *testing.T) {
	testenv.Slow(t)
	leaveUnreached(t, 2, 3)
}

func TestUnreachedMemberOfALargeClusterIsDeadOnce(t *testing.T) {
	testenv.Long(t)
	leaveUnreached(t, 8, 20)
}

func leaveUnreached(t *testing.T, sizes ...int) {
	for _, size := range sizes {
		for _, isNew := range []bool{false, true} {
			c := formed(t, uint64(4200+size), size, nil)
			n := c.nodes[1]
			if isNew {
				n = c.startAt(size, addressOf(901), addressOf(900))
			} else {
				n.at = addressOf(900)
			}
			c.run(time.Minute, nil)
			sent := n.bytes
			c.run(59*time.Minute, nil)
			c.expectChanges(n, 2)
			rate := (n.bytes - sent) / (59 * 60)
			t.Logf("%d nodes, new %v: %d bytes per second", size, isNew, rate)
			if !n.Reach().Unreached || rate > 100 {
				t.Errorf("unreached %v, and %d bytes per second", n.Reach().Unreached, rate)
			}
			if size == 2 && !isNew {
				continue // the other member receives its messages, and has no witness against it
			}
			m, _ := c.nodes[0].View().Get(n.cfg.ID)
			self, _ := n.View().Get(n.cfg.ID)
			if m.Status != StatusDead || self.Status != StatusDead {
				t.Errorf("%d nodes, new %v: the others show it %v, and it shows itself %v", size, isNew, m.Status, self.Status)
			}
		}
	}
}

// A node publishes a wrong address, although others have reached it before, and still probe the right
// one for a moment.
func TestNodeThatMovesToAWrongAddressIsDeadOnce(t *testing.T) {
	moveToAWrongAddress(t, 3)
}

func TestNodeOfALargeClusterThatMovesIsDeadOnce(t *testing.T) {
	testenv.Long(t)
	moveToAWrongAddress(t, 8, 40)
}

func moveToAWrongAddress(t *testing.T, sizes ...int) {
	for _, size := range sizes {
		for seed := range uint64(5) {
			c := formed(t, 4600+seed, size, nil)
			n := c.nodes[1]
			c.adopt(n, addressOf(901))
			c.run(10*time.Minute, nil)
			c.expectChanges(n, 2)
			if r := n.Reach(); !r.Unreached || r.Reached {
				t.Errorf("%d nodes: %+v", size, r)
			}
		}
	}
}

// The address of a running node changes, and its driver publishes the new one a second later.
func TestMemberWithNewAddressIsNeverDead(t *testing.T) {
	testenv.Slow(t)
	for _, size := range []int{2, 3, 8, 40} {
		c := formed(t, uint64(4100+size), size, nil)
		n := c.nodes[1]
		for i := range 5 {
			n.at = addressOf(900 + i)
			c.run(time.Second, nil)
			c.adopt(n, n.at)
			c.run((suspectPeriods+5)*time.Second, nil)
			if !c.allSee(size, StatusUp) || n.Reach().Unreached {
				t.Errorf("%d nodes: unreached %v\n%v", size, n.Reach().Unreached, c.nodes[0].View())
			}
		}
		if _, deaths := c.nodes[0].changesOf(n.cfg.ID); deaths > 0 {
			t.Errorf("%d nodes: %d deaths", size, deaths)
		}
	}
}

// A node joins with an address at which nobody reaches it, and the seed observes another one. It
// knows this before the others have declared it dead.
func TestJoiningNodeLearnsThatItIsUnreached(t *testing.T) {
	for _, size := range []int{1, 2, 8, 40} {
		c := formed(t, uint64(4500+size), size, nil)
		n := c.startAt(size, addressOf(901), addressOf(900))
		took := c.within(checkAttempts*period/2+exchangeTime, "the node knows it", func() bool { return n.Reach().Unreached })
		observed := n.Reach().Observed
		if observed.Address != n.at {
			t.Fatalf("%v is observed, want %v", observed, n.at)
		}
		c.adopt(n, observed.Address)
		back := c.within(firstSuspectTime, "all are Up", func() bool { return c.allSee(size+1, StatusUp) })
		c.run(time.Minute, nil)
		if _, deaths := c.nodes[0].changesOf(n.cfg.ID); deaths > 0 || !c.allSee(size+1, StatusUp) {
			t.Errorf("%d nodes: %d deaths", size, deaths)
		}
		t.Logf("%d nodes: known after %v, Up after another %v", size, took, back)
	}
}

// Both hosts lose their port mappings. Only the address of the seed still works.
func TestTwoNodesThatLoseTheirAddressesTogetherFindNewOnes(t *testing.T) {
	c := formed(t, 4710, 2, nil)
	for i, n := range c.nodes {
		n.at = addressOf(900 + i)
		c.adopt(n, n.at)
		c.run(20*time.Second, nil)
	}
	for i, n := range c.nodes {
		n.at = addressOf(i)
	}
	c.within(2*reconnectTime, "both are reached at their own address", func() bool {
		found := 0
		for _, n := range c.nodes {
			if r := n.Reach(); r.Unreached && r.Observed.Address == n.at {
				c.adopt(n, n.at)
			} else if r.Reached && n.table.Self().ListensAt("", n.at) && n.View().Len() == 2 {
				found++
			}
		}
		return found == 2
	})
}

// All nodes run in containers with one private address, and the network sees them at others. Nothing
// arrives but what a node asks for, so it may take this for a silence before it has a doubt.
func TestNodesWithOnePrivateAddressFindTheirOwn(t *testing.T) {
	for _, size := range []int{2, 3, 8} {
		for _, tolerance := range []time.Duration{3 * time.Second, time.Second} {
			c := newCluster(t, uint64(4700+size))
			c.configure = func(cfg *Config) { cfg.PauseTolerance = tolerance }
			drive := func() bool {
				for _, n := range c.nodes {
					if r := n.Reach(); r.Unreached && r.Observed.Address == n.at {
						c.adopt(n, n.at)
					}
				}
				return false
			}
			for i := range size {
				c.startAt(i, addressOf(900), addressOf(i))
				c.run(200*time.Millisecond, drive)
			}
			took := c.within(2*(checkAttempts*period/2+joinTime), "all have their own address and are live", func() bool {
				drive()
				for _, n := range c.nodes {
					if !n.Reach().Reached || n.View().Len() < size || n.table.Digest() != c.nodes[0].table.Digest() {
						return false
					}
				}
				return true
			})
			t.Logf("%d nodes, tolerance %v: after %v", size, tolerance, took)
		}
	}
}

// A firewall keeps all messages to a node away that are no answers. When it is open again, the node
// returns soon.
func TestMemberReturnsWhenItIsReachedAgain(t *testing.T) {
	reachAgain(t, 3, 8)
}

func TestMemberOfALargeClusterReturnsWhenItIsReachedAgain(t *testing.T) {
	testenv.Long(t)
	reachAgain(t, 40)
}

func reachAgain(t *testing.T, sizes ...int) {
	for _, size := range sizes {
		c := formed(t, uint64(4400+size), size, nil)
		n := c.nodes[1]
		at := n.at
		n.at = addressOf(900)
		c.run(20*time.Minute, nil)
		n.at = at
		took := c.within(reconnectTime+returnTime, "all are Up", func() bool { return c.allSee(size, StatusUp) })
		t.Logf("%d nodes: after %v", size, took)
	}
}

// A hostile member declares a node dead again and again. Others reach it and show it as live, so it does not
// doubt its address, and refutes at once.
func TestReachedNodeRefutesAtOnce(t *testing.T) {
	c := formed(t, 4300, 8, nil)
	n, hostile := c.nodes[1], c.nodes[2]
	for range 300 {
		rec := n.table.Self().Record()
		rec.Verdict = hearsayv1.VerdictDead
		env := hostile.header()
		env.Delta = &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{rec}}
		n.Handle(c.now, Inbound{Source: hostile.at, Network: "udp", Version: 1, Envelope: &env})
		c.step(n)
		c.run(200*time.Millisecond, nil)
		if uint32(n.table.Self().Incarnation()) <= rec.Incarnation || n.selfState == selfUnreachable {
			t.Fatal("the node has not refuted")
		}
		c.run(800*time.Millisecond, nil)
		if n.Reach().Unreached || n.isOut() {
			t.Fatalf("%+v, delayed %v", n.Reach(), n.isOut())
		}
	}
}

// A node doubts its address, and the only other member leaves. The node does not ask it for probes any more.
func TestDoubtEndsWithTheLastMember(t *testing.T) {
	c := formed(t, 4950, 2, nil)
	n, other := c.nodes[0], c.nodes[1]
	n.at = addressOf(900)
	c.adopt(n, addressOf(901))
	if err := other.Leave(c.now); err != nil {
		t.Fatal(err)
	}
	c.step(other)
	c.run(10*time.Second, nil)
	requests := 0
	c.spy = func(_ *testNode, out Outbound, _ int) {
		if out.Envelope.ProbeRequest != nil {
			requests++
		}
	}
	c.run(time.Minute, nil)
	if len(n.table.Peers()) > 0 || requests > 0 {
		t.Errorf("%d members, and %d requests in a minute", len(n.table.Peers()), requests)
	}
}

// After a split, a member may have had no probe for a while. That alone must not make it believe the other side.
func TestUnprobedMemberRefutesAWrongVerdictUnseen(t *testing.T) {
	c := formed(t, 4712, 6, nil)
	n := c.nodes[2]
	rec := n.table.Self().Record()
	kill(&rec)
	n.address.reachedAt = 0
	c.hearsay(n, c.nodes[0], rec)
	c.step(n)
	c.run(5*time.Second, nil)
	if n.Stats().Refutations != 1 || slices.ContainsFunc(n.events, isDead) {
		t.Errorf("%d refutations, events %v", n.Stats().Refutations, eventsOf[MemberStatusChanged](n))
	}
}
