package membership

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The successors of a key are the next keys in order. After the last key comes the
// first.
func TestSuccessorsAreNextOnTheRing(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		keys := rapid.SliceOfDistinct(rapid.Uint64Min(1), rapid.ID).Draw(t, "keys")
		if len(keys) == 0 {
			return
		}
		self, others := keys[0], keys[1:]
		slices.SortFunc(others, func(a, b uint64) int { return cmp.Compare(a-self, b-self) })
		want := others[:min(maxSuccessors, len(others))]
		var got []uint64
		for _, key := range keys[1:] {
			got = addSuccessor(got, self, key)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("followers of %x among %x: %x, not %x", self, others, got, want)
		}
	})
}

// A dead successor is replaced by the next member, and a new member in between becomes
// the first.
func TestSuccessorsChangeWithTheMembers(t *testing.T) {
	c := newCluster(t, 3)
	nodes := c.grow(8)
	c.within(joinTime, "all see all", func() bool { return c.allSee(8, StatusUp) })
	n := nodes[0]
	first := n.updates.nextSuccessor()
	if outcome, err := n.table.MergeVerdict(n.now, first.Subject(), 1); err != nil || !outcome.Has(records.Changed) {
		t.Fatalf("condemned: %v, %v", outcome, err)
	}
	n.detector.noteRecord(first)
	for range 2 * maxSuccessors {
		if e := n.updates.nextSuccessor(); e == nil || e == first || !e.Live() {
			t.Fatalf("%v follows, after the death of %v", e, first)
		}
	}
}

// The first gossip round reaches the members that the eager push has missed. It starts
// within a quarter of the interval.
func TestUpdateReachesAllMembersInTheFirstInterval(t *testing.T) {
	testenv.Slow(t)
	c := newCluster(t, 11)
	nodes := c.grow(48)
	c.within(massStartTime, "all see all", func() bool { return c.allSee(48, StatusUp) })
	for i := range 20 {
		c.run(10*time.Second, nil)
		zone := string(rune('a' + i))
		if err := nodes[i].SetZone(c.now, zone); err != nil {
			t.Fatal(err)
		}
		c.step(nodes[i])
		id := nodes[i].cfg.ID
		c.within(spreadTime, "all know", func() bool {
			for _, n := range nodes {
				if n.table.LookupID(id).Zone() != zone {
					return false
				}
			}
			return true
		})
	}
}

// Random probes alone would leave some members without a probe for many periods.
func TestEachMemberIsProbedWithinTwoPeriods(t *testing.T) {
	const n = 32
	c := formed(t, 17, n, nil)
	last := make(map[uint64]Instant)
	var worst time.Duration
	c.spy = func(_ *testNode, out Outbound, _ int) {
		key := out.Envelope.Probe
		if since, ok := last[key]; ok && key != 0 {
			worst = max(worst, c.now.Sub(since))
		}
		last[key] = c.now
	}
	c.run(2*time.Minute, nil)
	if limit := 2*c.nodes[0].Coordinator.cfg.ProbeInterval + 10*time.Millisecond; worst > limit {
		t.Errorf("somebody was not probed for %v, longer than %v", worst, limit)
	}
	for _, node := range c.nodes {
		if since, ok := last[node.key]; !ok || c.now.Sub(since) > 3*node.Coordinator.cfg.ProbeInterval {
			t.Errorf("%s was last probed at %v of %v", node.cfg.ID, since, c.now)
		}
	}
}

// Confirmers probe an accused member, so its predecessor probes the next one.
func TestPredecessorSkipsAccusedMembers(t *testing.T) {
	c := formed(t, 18, 8, nil)
	n := c.nodes[0]
	followers := n.updates.peers.successorKeys()
	for i, key := range followers {
		if e := n.prober.successorToProbe(); e == nil || e.Key() != key {
			t.Fatalf("after %d accusations %v is watched, not follower %d", i, e, i)
		}
		e := n.table.Lookup(key)
		n.detector.accuse(e, hearsayv1.EvidenceNack)
	}
	if e := n.prober.successorToProbe(); e != nil {
		t.Fatalf("%v is watched, and all followers are accused", e)
	}
}

// In a large cluster, a node has heard few members. It must have heard the member behind its successor when that
// dies, or no node sends the verdict to that member for certain.
func TestMemberBehindADeadSuccessorIsTheNextSuccessor(t *testing.T) {
	c := formed(t, 19, 64, nil)
	c.run((trustPeriods+2)*time.Second, nil)
	ring := slices.SortedFunc(slices.Values(c.nodes), func(a, b *testNode) int { return cmp.Compare(a.key, b.key) })
	crashes := 0
	for i := 0; i+2 < len(ring) && crashes < 3; i++ {
		n, victim, behind := ring[i], ring[i+1], ring[i+2]
		if n.table.Lookup(behind.key).IsHeard() {
			continue
		}
		c.crash(victim)
		c.within(detectTime, "the verdict", func() bool { return !n.table.Lookup(victim.key).Live() })
		if n.peers.successorKeys()[0] != behind.key {
			t.Errorf("%s skips %s after the death of %s", n.cfg.ID, behind.cfg.ID, victim.cfg.ID)
		}
		crashes, i = crashes+1, i+2
	}
	if crashes < 3 {
		t.Fatalf("only %d nodes have not heard the member behind their successor", crashes)
	}
}

func TestInventedSuccessorIsGreetedOnce(t *testing.T) {
	c := formed(t, 20, 3, nil)
	c.run((trustPeriods+2)*time.Second, nil)
	c.addInvented("udp", 100)
	n := c.nodes[0]
	n.Outbound()
	for range 3 {
		n.prober.testSuccessor()
	}
	if sent := len(n.Outbound()); sent != 1 {
		t.Errorf("%d greetings", sent)
	}
}

func withPartners(cfg *Config) { cfg.Partners = true }

// partnered returns a cluster of nodes with partners, long after its start.
func partnered(t *testing.T, seed uint64, n int) *cluster {
	c := newCluster(t, seed)
	c.configure = withPartners
	c.grow(n)
	c.within(restTime, "all are Up", func() bool { return c.allSee(n, StatusUp) })
	c.run(2*trustPeriods*time.Second, nil)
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
	testenv.Slow(t)
	c := partnered(t, 1, 64)
	contacts := c.contacts()
	for _, n := range c.nodes[:30] {
		c.write(n, field(1, "", "value"))
		c.stateWithin(spreadTime, "equal state")
		c.run(time.Second, nil)
	}
	for address, others := range contacts {
		if len(others) < overlayRings || len(others) > 2*overlayRings {
			t.Errorf("%v has %d contacts", address, len(others))
		}
	}
}

func TestPartnersConfirmACrash(t *testing.T) {
	testenv.Slow(t)
	c := partnered(t, 2, 100)
	contacts, victim := c.contacts(), c.nodes[50]
	c.crash(victim)
	c.within(detectTime, "dead", func() bool { return c.everywhere(victim.cfg.ID, StatusDead) })
	// Only partners probe the suspect, some of them twice. Each probe keeps its helpers in all rounds.
	probers, probes := 0, 0
	for _, n := range c.up() {
		count := int(n.Stats().ProbesFailed)
		if slices.ContainsFunc(n.prober.probes, func(p pendingProbe) bool { return p.Subject.Key == victim.key }) {
			count++
		}
		probers, probes = probers+min(count, 1), probes+count
	}
	if count := len(contacts[victim.at]); probers > 2*overlayRings || count > 2*overlayRings+probes*indirectProbes {
		t.Errorf("%d members have turned to the suspect, for %d probes of %d members", count, probes, probers)
	}
}

func TestNodeOutlivesAllItsPartners(t *testing.T) {
	c := partnered(t, 3, 48)
	survivor := c.nodes[20]
	for _, n := range c.nodes {
		if n != survivor && survivor.peers.isRegularPeer(survivor.livePeer(n.key)) {
			c.crash(n)
		}
	}
	c.within(massDetectTime, "all see the survivors", func() bool { return c.allSee(len(c.up()), StatusUp) })
	if len(survivor.isolations()) > 0 || survivor.Stats().Refutations > 0 {
		t.Errorf("the survivor was isolated or accused: %+v", survivor.Stats())
	}
}

func TestInventedMembersDoNotBecomePartners(t *testing.T) {
	testenv.Slow(t)
	c := partnered(t, 4, 20)
	c.addInvented("udp", 500)
	victim := c.nodes[5]
	c.crash(victim)
	c.within(detectTime, "dead", func() bool { return c.everywhere(victim.cfg.ID, StatusDead) })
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
		c.within(staggerPeriods*period+exchangeTime, "joined in spite of two silent seeds", n.Joined)
	}
}

// multiNetwork has a few nodes on two networks. Some of their addresses may be closed.
// Envelopes arrive at once.
type multiNetwork struct {
	t      *testing.T
	now    Instant
	nodes  []*Coordinator
	closed map[netip.AddrPort]bool
	// notice is what the sender to a closed address gets.
	notice Notice
	// reported are the fallback routes that each node has reported.
	reported map[string][]FallbackRouteUsed
}

// addressBy returns the address of the i-th node on a network.
func addressBy(network string, i int) netip.AddrPort {
	port := uint16(7946)
	if network == "quic" {
		port = 7947
	}
	return netip.AddrPortFrom(addressOf(i).Addr(), port)
}

func newStreet(t *testing.T, count int) *multiNetwork {
	t.Helper()
	seed := testenv.Seed(1)
	t.Logf("seed %d", seed)
	s := &multiNetwork{t: t, now: 1, closed: make(map[netip.AddrPort]bool), reported: make(map[string][]FallbackRouteUsed)}
	for i := range count {
		n, err := New(Config{
			ID: fmt.Sprintf("n%d", i), Cluster: "test", Seed: [2]uint64{seed, uint64(i)},
			Endpoints: []Endpoint{{Network: "quic", Address: addressBy("quic", i)}, {Network: "udp", Address: addressBy("udp", i)}},
		})
		if err != nil {
			t.Fatal(err)
		}
		if i > 0 {
			n.SetSeeds(s.now, []netip.AddrPort{addressBy("quic", 0)})
		}
		if err := n.Join(s.now); err != nil {
			t.Fatal(err)
		}
		s.nodes = append(s.nodes, n)
		s.run(2 * time.Second)
	}
	s.run(5 * time.Second)
	for _, n := range s.nodes {
		if n.View().Len() != count {
			t.Fatalf("%s sees %d members", n.cfg.ID, n.View().Len())
		}
	}
	return s
}

// run lets time pass.
func (s *multiNetwork) run(span time.Duration) {
	for end := s.now.Add(span); s.now < end; s.now = s.now.Add(5 * time.Millisecond) {
		for i, n := range s.nodes {
			n.Tick(s.now, time.Time{})
			var notices []Inbound
			for _, out := range n.Outbound() {
				if s.closed[out.Target] && s.notice != NoticeNone {
					notices = append(notices, Inbound{Source: out.Target, Network: out.Network, Notice: s.notice})
				}
				s.deliver(i, out)
			}
			for _, in := range notices {
				n.Handle(s.now, in)
			}
			for _, event := range n.Events() {
				if e, ok := event.(FallbackRouteUsed); ok {
					s.reported[n.cfg.ID] = append(s.reported[n.cfg.ID], e)
				}
			}
			n.Forgotten()
		}
	}
}

// deliver gives an envelope to the node at its target, unless either address is closed.
// Answers wait for the next round.
func (s *multiNetwork) deliver(from int, out Outbound) {
	source := addressBy(out.Network, from)
	if s.closed[source] || s.closed[out.Target] {
		return
	}
	for i, n := range s.nodes {
		if addressBy(out.Network, i) == out.Target {
			envelope := new(hearsayv1.Envelope)
			if err := envelope.Unmarshal(out.Envelope.AppendTo(nil)); err != nil {
				s.t.Fatal(err)
			}
			n.Handle(s.now, Inbound{Source: source, Network: out.Network, Version: 1, Envelope: envelope})
		}
	}
}

// byWhich returns the network by which one node reaches another.
func (s *multiNetwork) byWhich(from, to int) string {
	s.t.Helper()
	e := s.nodes[from].table.Lookup(s.nodes[to].key)
	if e == nil || !e.Live() {
		s.t.Fatalf("n%d does not know n%d for live", from, to)
	}
	where, ok := s.nodes[from].peers.route(e)
	if !ok || where.address != addressBy(where.network, to) {
		s.t.Fatalf("n%d reaches n%d at %v", from, to, where)
	}
	return where.network
}

func TestUnansweredNetworkFallsBackToTheNext(t *testing.T) {
	s := newStreet(t, 4)
	if got := s.byWhich(0, 3); got != "quic" {
		t.Fatalf("reached by %s to begin with", got)
	}
	s.closed[addressBy("quic", 3)] = true
	// A round through the three peers takes six periods, and the first one has begun already.
	s.run((reportedAnswers+1)*6*period + period)
	for from := range 3 {
		if got := s.byWhich(from, 3); got != "udp" {
			t.Errorf("n%d reaches n3 by %s, which is closed", from, got)
		}
		if got := s.byWhich(from, (from+1)%3); got != "quic" {
			t.Errorf("n%d reaches its neighbour by %s", from, got)
		}
		stats := s.nodes[from].Stats()
		if stats.Accusations > 0 || stats.FallbackAnswers == 0 {
			t.Errorf("n%d: %d accusations, %d probes detoured", from, stats.Accusations, stats.FallbackAnswers)
		}
	}
	delete(s.closed, addressBy("quic", 3))
	s.run(20 * time.Second)
	for from := range 3 {
		if got := s.byWhich(from, 3); got != "quic" {
			t.Errorf("n%d still reaches n3 by %s", from, got)
		}
		want := []FallbackRouteUsed{{Member: "n3", Network: "quic", Fallback: "udp"}, {Member: "n3", Network: "quic", Recovered: true}}
		if got := s.reported[s.nodes[from].cfg.ID]; !slices.Equal(got, want) {
			t.Errorf("n%d has reported %+v, want %+v", from, got, want)
		}
	}
}

func TestFirstCheckupFindsABlockedNetwork(t *testing.T) {
	s := newStreet(t, 4)
	s.closed[addressBy("quic", 3)] = true
	for _, n := range s.nodes {
		n.AnswerCheckups(func(Instant, int) []byte { return nil })
	}
	checkup := s.nodes[0].StartCheckup(s.now)
	for !checkup.IsDone {
		s.run(period / 10)
	}
	want := []FallbackRouteUsed{{Member: "n3", Network: "quic", Fallback: "udp"}}
	if got := s.nodes[0].Condition(s.now).Fallbacks; !slices.Equal(got, want) {
		t.Errorf("the checkup ends with the fallback routes %+v, want %+v", got, want)
	}
}

func TestAnswerFromALinkLocalAddressMatchesItsQuestion(t *testing.T) {
	n := twoNetworks(t)
	endpoint, source := netip.MustParseAddrPort("[fe80::1]:7946"), netip.MustParseAddrPort("[fe80::1%eth0]:7946")
	for _, asked := range []netip.AddrPort{endpoint, source} {
		if n.questions.find(n.expect(questionBuckets, 0, asked), source) == nil {
			t.Errorf("the answer from %v does not match a question to %v", source, asked)
		}
	}
	n.questions.holdToken(n.now, source, make([]byte, tokenBytes))
	if n.questions.tokenFor(n.now, endpoint) == nil {
		t.Errorf("the token from %v does not count for %v", source, endpoint)
	}
}

func TestFallbackRouteEndsWithItsMember(t *testing.T) {
	s := newStreet(t, 4)
	s.closed[addressBy("quic", 3)] = true
	s.run(20 * time.Second)
	s.closed[addressBy("udp", 3)] = true
	s.run(40 * time.Second)
	for from, n := range s.nodes[:3] {
		if e := n.table.Lookup(s.nodes[3].key); e == nil || e.Live() {
			t.Errorf("n%d takes n3 for live", from)
		}
		if n.trackedMembers.Len() > 0 {
			t.Errorf("n%d keeps %d fallback routes", from, n.trackedMembers.Len())
		}
	}
}

// Of the networks that both nodes have, the first in the sender's order is used.
func TestMembersAreReachedByTheFirstCommonNetwork(t *testing.T) {
	n := twoNetworks(t)
	for i, test := range []struct {
		networks []string
		want     []string // preferred, then alternate
	}{
		{[]string{"udp", "quic"}, []string{"quic", "udp"}},
		{[]string{"udp"}, []string{"udp", "udp"}},
		{[]string{"carrier pigeon", "quic"}, []string{"quic", "quic"}},
		{[]string{"carrier pigeon"}, nil},
	} {
		part := &hearsayv1.OwnerPart{Status: hearsayv1.NodeStatusUp, WireMin: 1, WireMax: 1}
		for port, network := range test.networks {
			part.Endpoints = append(part.Endpoints, hearsayv1.Endpoint{Transport: network, IP: []byte{10, 0, 0, 9}, Port: uint32(port + 1)})
		}
		rec := hearsayv1.NodeRecord{ID: fmt.Sprintf("m%d", i), Generation: 1<<32 | 5, Version: 1, Owner: part.AppendTo(nil)}
		if _, _, err := n.table.Merge(n.now, &rec); err != nil {
			t.Fatal(err)
		}
		e := n.table.Lookup(wire.Key(rec.ID))
		var got []string
		for _, way := range []func(*records.Entry) (destination, bool){n.peers.preferredRoute, n.peers.alternateRoute} {
			if to, ok := way(e); ok {
				got = append(got, to.network)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("one that listens by %v is reached by %v, want %v", test.networks, got, test.want)
		}
	}
}

// startOn starts the i-th node on some networks only. The seed must share the first of them.
func (c *cluster) startOn(i int, seed *testNode, networks ...string) *testNode {
	cfg := c.config(i)
	cfg.Endpoints = nil
	for _, network := range networks {
		cfg.Endpoints = append(cfg.Endpoints, Endpoint{Network: network, Address: addressBy(network, i)})
	}
	if seed == nil {
		return c.start(cfg)
	}
	return c.start(cfg, seed.sourceOn(networks[0]))
}

// mixed returns a cluster of a bridge, which is on both networks, and of nodes on one network
// each.
func mixed(t *testing.T, seed uint64, quic, udp int) (c *cluster, bridge *testNode) {
	t.Helper()
	c = newCluster(t, seed)
	bridge = c.startOn(0, nil, "quic", "udp")
	for i := range quic + udp {
		network := "quic"
		if i >= quic {
			network = "udp"
		}
		c.startOn(1+i, bridge, network)
	}
	c.within(massStartTime, "all are Up", func() bool { return c.allSee(1+quic+udp, StatusUp) })
	c.run(4*time.Second, nil)
	return c, bridge
}

func TestMemberOnAnotherNetworkIsProbedThroughHelpers(t *testing.T) {
	c, _ := mixed(t, 701, 5, 5)
	c.run(5*time.Minute, nil)
	for _, n := range c.nodes {
		if s := n.Stats(); s.Accusations != 0 {
			t.Errorf("%s: %d accusations", n.cfg.ID, s.Accusations)
		}
	}
	for _, victim := range []*testNode{c.nodes[3], c.nodes[8]} {
		c.crash(victim)
		c.within(detectTime, "the crash is detected", func() bool { return c.everywhere(victim.cfg.ID, StatusDead) })
	}
}

func TestMemberThatNoMemberReachesDies(t *testing.T) {
	c, bridge := mixed(t, 702, 5, 1)
	lone := c.nodes[6]
	c.crash(bridge)
	took := c.within(probeRoundTime(6)+verdictTime, "dead at all members on the other network", func() bool {
		return !slices.ContainsFunc(c.nodes[1:6], func(n *testNode) bool { return n.statusOf(lone.cfg.ID) != StatusDead })
	})
	t.Logf("dead after %v", took)
	c.run(5*time.Minute, nil)
	if s := lone.Stats(); s.Accusations != 0 || s.Declared != 0 || !lone.apart {
		t.Errorf("the lone node has accused %d members and declared %d dead; isolated: %v", s.Accusations, s.Declared, lone.apart)
	}
	c.startOn(0, c.nodes[1], "quic", "udp")
	c.within(splitReturnTime, "all are Up again", func() bool { return c.allSee(7, StatusUp) })
}

func TestRollCallReachesOtherNetworks(t *testing.T) {
	c, bridge := mixed(t, 5802, 5, 1)
	lone, crashed := c.nodes[6], c.nodes[1]
	c.crash(crashed)
	lone.begin(c.now)
	lone.partition.EndPeriod(partition.Unanswered, 0)
	lone.partition.NoteNewProcess(bridge.key) // so it is no informant
	lone.detector.noteContact()
	c.step(lone)
	c.run(period/10, nil)
	if left := lone.partition.Unconfirmed(); left != 1 || !lone.partition.IsUnconfirmed(crashed.key) {
		t.Errorf("%d members are unconfirmed, want only the one that has crashed", left)
	}
}

func TestManyUnreachableMembersDie(t *testing.T) {
	const unreachableTime = 80 * time.Second // twice the worst of 200 seeds
	c := formed(t, 704, 12, nil)
	c.addUnreachable(50)
	for _, n := range c.nodes {
		c.step(n) // as after a datagram; or one node accuses before another has shown them
	}
	c.within(period+showTime, "all are shown", func() bool { return c.allSee(62, StatusUp) })
	took := c.within(unreachableTime, "all are dead", func() bool { return c.allSee(12, StatusUp) })
	t.Logf("dead after %v", took)
}

func TestUnreachableMemberCanBeForgotten(t *testing.T) {
	c, bridge := mixed(t, 703, 3, 1)
	lone := c.nodes[4].cfg.ID
	if c.nodes[1].Forget(c.now, lone) {
		t.Fatal("Forget removes a member that a helper reaches")
	}
	if err := bridge.Leave(c.now); err != nil {
		t.Fatal(err)
	}
	c.step(bridge)
	c.within(showTime, "the bridge has left", func() bool { return c.everywhere(bridge.cfg.ID, StatusRemoved) })
	if !c.nodes[1].Forget(c.now, lone) {
		t.Fatal("Forget refuses a member that no member reaches")
	}
	c.step(c.nodes[1])
	// Until two periods have passed, the member could still contradict.
	c.within(pendingTime, "forgotten", func() bool {
		return c.nodes[2].statusOf(lone) == StatusRemoved && c.nodes[3].statusOf(lone) == StatusRemoved
	})
}

func TestMembersOnAnotherNetworkDoNotDelayDetection(t *testing.T) {
	testenv.Long(t)
	const count = 50
	for name, start := range map[string]func(seed uint64) *cluster{
		"reached by helpers": func(seed uint64) *cluster {
			c, _ := mixed(t, seed, 11, count)
			return c
		},
		"unreachable": func(seed uint64) *cluster {
			c := formed(t, seed, 12, nil)
			c.addUnreachable(count)
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			var times []time.Duration
			for seed := range uint64(9) {
				c := start(710 + seed)
				victim := c.nodes[5]
				c.crash(victim)
				times = append(times, c.within(detectTime, "the crash is detected", func() bool {
					return c.everywhere(victim.cfg.ID, StatusDead)
				}))
			}
			slices.Sort(times)
			t.Logf("detected after %v", times)
			if mean := meanOf(times); mean > meanDetectTime {
				t.Errorf("the mean is %v", mean)
			}
		})
	}
}

// addUnreachable adds members on a network that no node has to all tables.
func (c *cluster) addUnreachable(count int) { c.addInvented("quic", count) }

// addInvented adds members to all tables. Their addresses do not answer.
func (c *cluster) addInvented(network string, count int) {
	c.t.Helper()
	for _, n := range c.nodes {
		n.begin(c.now)
		for i := range count {
			part := &hearsayv1.OwnerPart{Status: hearsayv1.NodeStatusUp, WireMin: 1, WireMax: 1, Endpoints: []hearsayv1.Endpoint{
				{Transport: network, IP: []byte{10, 9, byte(i >> 8), byte(i)}, Port: 7947},
			}}
			rec := hearsayv1.NodeRecord{ID: fmt.Sprint("unreachable-", i), Generation: 1<<32 | 5, Version: 1, Owner: part.AppendTo(nil)}
			e, _, err := n.table.Merge(c.now, &rec)
			if err != nil {
				c.t.Fatal(err)
			}
			n.detector.noteRecord(e)
		}
	}
}
