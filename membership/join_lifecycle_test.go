package membership

import (
	"container/heap"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// smallAnswers limits the answers to a few records, so that a node needs several members to join.
func smallAnswers(cfg *Config) { cfg.DatagramBudget, cfg.AnswerDatagrams = minBudget, 1 }

func TestNodeJoinsThroughSeveralSmallAnswers(t *testing.T) {
	for _, isObserver := range []bool{false, true} {
		c := formed(t, 460, 30, smallAnswers)
		cfg := c.config(40)
		cfg.Observer = isObserver
		n := c.start(cfg, addressOf(0))
		took := c.within(exchangeTime, "joined", n.Joined)
		t.Logf("observer %v: %v", isObserver, took)
	}
}

// Two joining nodes know each other and a seed that does not exist.
func TestJoiningNodesDoNotWaitForAnUnresponsiveSeed(t *testing.T) {
	c := newCluster(t, 462)
	for i := range 2 {
		c.start(c.config(i), addressOf(0), addressOf(1), addressOf(9))
	}
	c.within(coldIntervals*gossipInterval+joinTime, "both nodes are Up", func() bool { return c.allSee(2, StatusUp) })
}

// A member that remembers the node sends its old record. The seed through which the node joins has
// never heard of it.
func TestJoiningNodeOutranksItsOldRecord(t *testing.T) {
	c := newCluster(t, 463)
	n := c.start(c.config(1), addressOf(0))
	rec := recordOf(n.cfg.ID, 1)
	rec.Generation = uint64(records.NewGeneration(7, 1))
	n.Handle(c.now, Inbound{Source: addressOf(2), Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
		Sender: 99, Generation: 1, Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{rec}},
	}})
	c.start(c.config(0))
	c.within(exchangeTime, "joined", n.Joined)
	if g := Generation(n.Generation()); g.Counter() != 8 {
		t.Errorf("generation %v", g)
	}
}

// With few peers, the removal is repeated in case a datagram is lost.
func TestRemovalIsSentThreeTimesToASinglePeer(t *testing.T) {
	c := formed(t, 464, 2, nil)
	removals := 0
	c.spy = func(from *testNode, out Outbound, _ int) {
		if d := out.Envelope.Delta; from == c.nodes[0] && d != nil && d.Records[0].Verdict == hearsayv1.VerdictRemoved {
			removals++
		}
	}
	if err := c.nodes[0].Leave(c.now); err != nil {
		t.Fatal(err)
	}
	c.step(c.nodes[0])
	c.within(leaveTime, "the node stops", c.nodes[0].Left)
	if removals != 3 {
		t.Errorf("%d removals", removals)
	}
}

// statusOf returns the status of a member in the node's view.
func (n *testNode) statusOf(id string) Status {
	m, _ := n.View().Get(id)
	return m.Status
}

// everywhere reports whether all other running nodes show a member with a status.
func (c *cluster) everywhere(id string, want Status) bool {
	for _, n := range c.up() {
		if n.cfg.ID != id && n.statusOf(id) != want {
			return false
		}
	}
	return true
}

// formed returns a cluster of n nodes that is Up and quiet.
func formed(t testing.TB, seed uint64, n int, configure func(*Config)) *cluster {
	c := newCluster(t, seed)
	c.configure = configure
	c.grow(n)
	c.within(massStartTime, "all are Up", func() bool { return c.allSee(n, StatusUp) })
	c.run(4*time.Second, nil)
	return c
}

func isDead(e Event) bool {
	change, ok := e.(MemberStatusChanged)
	return ok && change.Member.Status == StatusDead
}

func TestLeaveIsOneUpdateThatShowsLeavingFirst(t *testing.T) {
	c := formed(t, 1, 40, nil)
	leaver, datagrams := c.nodes[39], 0
	c.spy = func(_ *testNode, out Outbound, _ int) {
		if out.Envelope.Delta != nil {
			datagrams++
		}
	}
	if err := leaver.Leave(c.now); err != nil {
		t.Fatal(err)
	}
	c.step(leaver)
	c.within(spreadTime, "leaving everywhere", func() bool { return c.everywhere(leaver.cfg.ID, StatusLeaving) })
	c.run(time.Second, nil)
	if datagrams > 7*40 || !c.everywhere(leaver.cfg.ID, StatusRemoved) {
		t.Errorf("%d datagrams", datagrams)
	}
}

func TestLeaveIsSeenByAllMembers(t *testing.T) {
	for _, n := range []int{2, 5, 40} {
		c := formed(t, uint64(n), n, nil)
		leaver := c.nodes[n-1]
		if err := leaver.Leave(c.now); err != nil {
			t.Fatal(err)
		}
		c.step(leaver)
		took := c.within(showTime, "removed everywhere", func() bool { return c.everywhere(leaver.cfg.ID, StatusRemoved) })
		t.Logf("n=%d: %v", n, took)
		c.within(exchangeTime, "the leaving node stops", func() bool { return leaver.Left() && leaver.Stopped() })
		c.run(20*time.Second, nil)
		if !c.allSee(n-1, StatusUp) {
			t.Fatalf("n=%d: the other members do not agree", n)
		}
		if slices.ContainsFunc(c.nodes[0].events, isDead) {
			t.Fatal("the leave is shown as a death")
		}
		if !slices.Contains(c.nodes[0].gone, leaver.at) {
			t.Fatal("its address is not among the forgotten ones")
		}
		if err := leaver.Join(c.now); !errors.Is(err, ErrStopped) {
			t.Fatalf("Join after the leave: %v", err)
		}
	}
}

// The last messages of members that leave together are often lost, because their receivers have ended.
func TestMembersThatLeaveTogetherNeedNoConfirmation(t *testing.T) {
	c := formed(t, 3, 3, nil)
	for _, n := range c.nodes {
		if err := n.Leave(c.now); err != nil {
			t.Fatal(err)
		}
		c.step(n)
	}
	c.run(50*time.Millisecond, nil)
	c.cut = func(from, to netip.AddrPort) bool { return true }
	c.within(leaveTime, "all have left", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *testNode) bool { return !n.Left() || !n.LeaveConfirmed() })
	})
}

// The first ack is lost. The last member then has nobody to tell of its own leave, but is still needed.
func TestLastMemberStaysToConfirmALeave(t *testing.T) {
	c := formed(t, 2, 2, nil)
	first, last := c.nodes[0], c.nodes[1]
	c.cut = func(from, _ netip.AddrPort) bool { return from == last.at }
	for _, n := range c.nodes {
		if err := n.Leave(c.now); err != nil {
			t.Fatal(err)
		}
		c.step(n)
		c.run(20*time.Millisecond, nil)
	}
	c.cut = nil
	c.within(leaveTime, "both have left", func() bool {
		return first.Left() && first.LeaveConfirmed() && last.Left() && last.LeaveConfirmed()
	})
}

func TestLoneNodeLeavesAtOnce(t *testing.T) {
	c := newCluster(t, 1)
	n := c.grow(1)[0]
	if err := n.Leave(c.now); err != nil || !n.Left() {
		t.Fatalf("%v, left %v", err, n.Left())
	}
	c.step(n)
	if n.statusOf("node-000") != StatusRemoved {
		t.Fatalf("shown as %v", n.statusOf("node-000"))
	}
}

func TestCrashIsSeenByAllMembers(t *testing.T) {
	for _, n := range []int{2, 3, 5, 32} {
		c := formed(t, uint64(100+n), n, nil)
		victim := c.nodes[n/2]
		c.crash(victim)
		c.within(detectTime, "one member detects the crash", func() bool {
			for _, node := range c.up() {
				if node.statusOf(victim.cfg.ID) == StatusDead {
					return true
				}
			}
			return false
		})
		first := c.now
		c.within(spreadTime, "dead everywhere", func() bool { return c.everywhere(victim.cfg.ID, StatusDead) })
		t.Logf("n=%d: everywhere %v after the first", n, c.now.Sub(first))
		for _, node := range c.up() {
			if node != victim && !slices.Contains(node.gone, victim.at) {
				t.Fatalf("%s: the address is not among the forgotten ones", node.cfg.ID)
			}
		}
		c.within(exchangeTime, "all views are equal", func() bool { return c.allSee(n-1, StatusUp) })
	}
}

func TestForgetRemovesADeadMember(t *testing.T) {
	c := formed(t, 14, 4, nil)
	victim := c.nodes[3]
	c.crash(victim)
	c.within(detectTime, "dead everywhere", func() bool { return c.everywhere(victim.cfg.ID, StatusDead) })
	if !c.nodes[0].Forget(c.now, victim.cfg.ID) {
		t.Fatal("Forget refuses a dead member")
	}
	c.step(c.nodes[0])
	c.within(showTime, "removed everywhere", func() bool { return c.everywhere(victim.cfg.ID, StatusRemoved) })
}

func TestOnlyCrashedMembersAreShownDead(t *testing.T) {
	const n = 30
	c := formed(t, 19, n, nil)
	crashed := map[string]bool{}
	for _, victim := range c.nodes[:n/3] {
		crashed[victim.cfg.ID] = true
		c.crash(victim)
	}
	took := c.within(massDetectTime, "all crashes are seen everywhere", func() bool { return c.allSee(n-n/3, StatusUp) })
	t.Logf("took %v", took)
	for _, node := range c.up() {
		for _, e := range node.events {
			if isDead(e) && !crashed[e.(MemberStatusChanged).Member.ID] {
				t.Fatalf("%s shows %s dead", node.cfg.ID, e.(MemberStatusChanged).Member.ID)
			}
		}
	}
}

func TestRollingRestartShowsNoDeath(t *testing.T) {
	const n = 12
	c := formed(t, 20, n, nil)
	for i := range n {
		old := c.find(addressOf(i))
		if err := old.Leave(c.now); err != nil {
			t.Fatal(err)
		}
		c.step(old)
		c.within(gossipInterval/2+hopTime, "the node stops", old.Left)
		old.down = true
		c.run(50*time.Millisecond, nil)
		cfg := old.cfg
		cfg.Seed[0] += 1000
		c.start(cfg, addressOf((i+1)%n), addressOf((i+2)%n))
		c.within(joinTime, "the restarted node is Up everywhere", func() bool { return c.allSee(n, StatusUp) })
	}
	for _, node := range c.nodes {
		if g := Generation(node.Generation()); g.Counter() != 2 {
			t.Errorf("%s has generation %v", node.cfg.ID, g)
		}
		if slices.ContainsFunc(node.events, isDead) {
			t.Errorf("%s shows a restart as a death", node.cfg.ID)
		}
	}
}

// twoNetworks returns a node with two networks and one seed.
func twoNetworks(t *testing.T) *Coordinator {
	t.Helper()
	n, err := New(Config{ID: "a", Cluster: "test", Seed: [2]uint64{testenv.Seed(1), 1}, Endpoints: []Endpoint{
		{Network: "quic", Address: addressOf(1)}, {Network: "udp", Address: addressOf(2)},
	}})
	if err != nil {
		t.Fatal(err)
	}
	n.SetSeeds(1, []netip.AddrPort{addressOf(3)})
	if err := n.Join(1); err != nil {
		t.Fatal(err)
	}
	return n
}

// joins runs the node and returns the networks of the Joins to a target.
func (c *Coordinator) joins(from, to Instant, target netip.AddrPort) (networks []string) {
	for now := from; now < to; now += Instant(10 * time.Millisecond) {
		c.Tick(now, time.Time{})
		for _, out := range c.Outbound() {
			if out.Envelope.Join != nil && out.Target == target {
				networks = append(networks, out.Network)
			}
		}
	}
	return networks
}

func TestSeedIsContactedThroughAllNetworksInTurn(t *testing.T) {
	n := twoNetworks(t)
	got := n.joins(1, Instant(3*time.Second), addressOf(3))
	if want := []string{"quic", "udp", "quic", "udp"}; len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
		t.Errorf("Joins through %v, want %v first", got, want)
	}
}

func TestSeedIsContactedThroughTheNetworkThatAnswered(t *testing.T) {
	n := twoNetworks(t)
	s := &n.lifecycle.seeds.list[0]
	for s.network != 1 {
		n.Tick(n.lifecycle.seeds.list[0].dueAt, time.Time{})
	}
	s.noteAnswer(77)
	s.dueAt = n.now
	n.lifecycle.contactSeed(s)
	if s.network != 1 {
		t.Errorf("contacted through %q", n.cfg.Endpoints[s.network].Network)
	}
}

func TestDiscoveredSeedIsContactedThroughItsNetwork(t *testing.T) {
	n := twoNetworks(t)
	stranger := addressOf(9)
	n.Handle(2, Inbound{Source: stranger, Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
		Sender: 1000, Generation: 7, Probe: n.key, Sequence: 1,
	}})
	n.Handle(2, Inbound{Source: addressOf(10), Network: "carrier pigeon", Version: 1, Envelope: &hearsayv1.Envelope{
		Sender: 1001, Generation: 7, Probe: n.key, Sequence: 1,
	}})
	if got := n.joins(2, Instant(50*time.Millisecond), stranger); !slices.Equal(got, []string{"udp"}) {
		t.Errorf("contacted through %v", got)
	}
	if len(n.lifecycle.seeds.list) != 2 {
		t.Errorf("%d seeds, want the configured one and the one on a network of this node", len(n.lifecycle.seeds.list))
	}
}

func TestFewSeedsAreContactedAtOnce(t *testing.T) {
	c := newCluster(t, 87)
	var seeds []netip.AddrPort
	for i := range 40 {
		seeds = append(seeds, addressOf(100+i))
	}
	asked := map[netip.AddrPort]bool{}
	perInterval := 0
	c.spy = func(_ *testNode, out Outbound, _ int) { perInterval++; asked[out.Target] = true }
	c.start(c.config(1), seeds...)
	for range 40 {
		c.run(150*time.Millisecond, nil) // the shortest time before a second Join
		if perInterval > 20 {
			t.Fatalf("%d Joins within one gossip interval", perInterval)
		}
		perInterval = 0
	}
	if len(asked) != 40 {
		t.Fatalf("%d of 40 seeds were contacted", len(asked))
	}
}

func TestUnresponsiveSeedsAreReportedAndContactedAgain(t *testing.T) {
	c := newCluster(t, 15)
	n := c.start(c.config(1), addressOf(0), addressOf(9))
	c.run(time.Minute, nil)
	silent := 0
	for _, e := range n.events {
		if _, ok := e.(SeedUnresponsive); ok {
			silent++
		}
	}
	if silent != 2 || n.Joined() || n.Generation() != 0 {
		t.Fatalf("%d SeedUnresponsive, joined %v, generation %d", silent, n.Joined(), n.Generation())
	}
	c.start(c.config(0))
	c.within(seedTime, "joined", func() bool { return c.allSee(2, StatusUp) })
}

// All members restart, and a new process still hears an old one. So they take the cluster for running, and look for a member that
// has joined. Each answer arrives after the next question has gone to another node.
func TestNodesJoinOverSlowLinksWhenTheClusterThatTheyHeardIsGone(t *testing.T) {
	c := newCluster(t, 464)
	c.latency = gossipInterval / 2 // round trips of one to two intervals
	seeds := []netip.AddrPort{addressOf(0), addressOf(1), addressOf(2), addressOf(3)}
	for i := range seeds {
		n := c.start(c.config(i), seeds...)
		n.Handle(c.now, Inbound{Source: addressOf(9), Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{Sender: 99, Generation: 1}})
	}
	c.within((maxSyncPeriods+3)*period, "all Up", func() bool { return c.allSee(len(seeds), StatusUp) })
}

func TestJoiningSeedsFindEachOther(t *testing.T) {
	c := newCluster(t, 16)
	seeds := []netip.AddrPort{addressOf(0), addressOf(1), addressOf(2)}
	for i := range 3 {
		c.start(c.config(i), seeds...)
	}
	took := c.within(joinTime, "all Up", func() bool { return c.allSee(3, StatusUp) })
	t.Logf("took %v", took)
}

func TestSeedThatIsThisNodeIsDetected(t *testing.T) {
	c := newCluster(t, 17)
	// The node does not know its second address.
	alias, asked := addressOf(200), 0
	c.tap = func(p packet) {
		if p.to == alias {
			asked++
			p.to = addressOf(0)
			heap.Push(&c.queue, p)
		}
	}
	n := c.start(c.config(0), alias)
	c.run(2*c.latency, nil)
	if n.Joined() {
		t.Fatal("another node may still answer")
	}
	c.within(2*n.Coordinator.cfg.GossipInterval, "the Join came back and no other node answered", n.Joined)
	joining := asked
	c.run(time.Minute, nil)
	for _, e := range n.events {
		if silent, ok := e.(SeedUnresponsive); ok {
			t.Errorf("%v is reported as unresponsive, and is this node", silent.Address)
		}
	}
	// A lone node makes a reconnect attempt in every fourth period.
	if attempts := asked - joining; joining != 1 || attempts == 0 || attempts > 30 {
		t.Errorf("%d Joins before it was Up, and %d in the minute after", joining, attempts)
	}
}

// A network element returns each Join to its sender. The node must not take the seed for itself if
// the seed answers too. If the seed was down, the node finds it later.
func TestReturnedJoinDoesNotHideASeed(t *testing.T) {
	for _, seedIsUp := range []bool{true, false} {
		c := newCluster(t, 18)
		c.tap = func(p packet) {
			if p.to == addressOf(0) {
				p.from, p.to, p.due = p.to, p.from, c.now+1
				heap.Push(&c.queue, p)
			}
		}
		if seedIsUp {
			c.start(c.config(0))
		}
		n := c.start(c.config(1), addressOf(0))
		c.within(2*n.Coordinator.cfg.GossipInterval, "joined", n.Joined)
		if alone := n.table.LiveCount() == 1; alone == seedIsUp {
			t.Errorf("seed is up: %v; view %v", seedIsUp, n.View())
		}
		if !seedIsUp {
			c.start(c.config(0))
		}
		c.within(reconnectTime, "both nodes agree", func() bool { return c.allSee(2, StatusUp) })
	}
}

func TestLoneNodeJoinsThroughANewSeed(t *testing.T) {
	c := formed(t, 18, 5, nil)
	n := c.start(c.config(20))
	if !n.Joined() {
		t.Fatal("not Up without seeds")
	}
	n.SetSeeds(c.now, []netip.AddrPort{addressOf(2)})
	c.step(n)
	took := c.within(joinTime, "one cluster", func() bool { return c.allSee(6, StatusUp) })
	t.Logf("took %v", took)
}

// All seeds of a restarted node are unreachable. It joins through a member that still makes
// reconnect attempts to it.
func TestNodeJoinsThroughAReconnectAttempt(t *testing.T) {
	c := formed(t, 92, 6, nil)
	old := c.nodes[5]
	c.crash(old)
	c.within(detectTime, "dead everywhere", func() bool { return c.everywhere(old.cfg.ID, StatusDead) })
	c.start(old.cfg, addressOf(0xffff), addressOf(5))
	took := c.within(reconnectTime, "Up everywhere", func() bool { return c.allSee(6, StatusUp) })
	t.Logf("joined after %v", took)
}

func TestDiscoveredSeedsAreLimited(t *testing.T) {
	n, err := New(Config{
		ID: "a", Cluster: "test", Seed: [2]uint64{testenv.Seed(1), 1},
		Endpoints: []Endpoint{{Network: "udp", Address: addressOf(1)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	n.SetSeeds(1, []netip.AddrPort{addressOf(2)})
	if err := n.Join(1); err != nil {
		t.Fatal(err)
	}
	joins := 0
	for i := range 1000 {
		now := Instant(i) * Instant(time.Millisecond)
		n.Handle(now, Inbound{Source: addressOf(100 + i), Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
			Sender: uint64(1000 + i), Generation: 7, Probe: n.key, Sequence: 1,
		}})
		n.Tick(now, time.Time{})
		for _, out := range n.Outbound() {
			if out.Envelope.Join != nil && out.Target != addressOf(2) {
				joins++
			}
		}
	}
	if len(n.lifecycle.seeds.list) > 1+maxDiscovered || joins == 0 || joins > 20 {
		t.Errorf("%d seeds, and %d Joins to unknown addresses in a second", len(n.lifecycle.seeds.list), joins)
	}
}

// twoClusters returns two clusters of n members, which do not know each other. Each member has
// written state. The members of the first cluster have even numbers.
func twoClusters(t *testing.T, seed uint64, n int) (c *cluster, first, second []*testNode) {
	t.Helper()
	c = newCluster(t, seed)
	for i := range 2 * n {
		node := c.start(c.config(i), addressOf(i%2))
		if i%2 == 0 {
			first = append(first, node)
		} else {
			second = append(second, node)
		}
	}
	c.run(3*time.Second, nil)
	for _, node := range c.nodes {
		c.write(node, field(1, "", node.cfg.ID))
	}
	c.run(8*time.Second, nil)
	if first[0].View().Len() != n || second[0].View().Len() != n {
		t.Fatalf("%d and %d members, want %d each", first[0].View().Len(), second[0].View().Len(), n)
	}
	return c, first, second
}

// join makes a node join the clusters of others, and returns the request when it is done.
func (c *cluster) join(n *testNode, limit time.Duration, addresses ...netip.AddrPort) *JoinRequest {
	c.t.Helper()
	r := n.RequestJoin(c.now, addresses)
	c.step(n)
	took := c.within(limit, "the join is done", r.Done)
	c.t.Logf("done after %v", took)
	n.EndJoin(c.now, r)
	c.step(n)
	return r
}

func (n *testNode) shows(others ...*testNode) bool {
	return !slices.ContainsFunc(others, func(other *testNode) bool {
		m, _ := n.View().Get(other.cfg.ID)
		return m.Status != StatusUp
	})
}

func TestJoinEndsWithAllMembersAndTheirState(t *testing.T) {
	joinClusters(t, 1, 4)
}

func TestJoinOfLargeClustersEndsWithAllMembers(t *testing.T) {
	testenv.Long(t)
	joinClusters(t, 32)
}

func joinClusters(t *testing.T, sizes ...int) {
	for _, n := range sizes {
		for seed := range uint64(10) {
			c, first, second := twoClusters(t, 4700+seed, n)
			joining, contacted := first[n/2], second[n/3]
			c.join(joining, answerPatience, contacted.at)
			if !joining.shows(c.nodes...) {
				t.Errorf("n=%d: the node shows %v", n, joining.View())
			}
			if !contacted.shows(joining) {
				t.Errorf("n=%d: the contacted member shows %v", n, contacted.View())
			}
			for _, other := range second {
				if got := value(joining, other.cfg.ID, 1, ""); got != other.cfg.ID {
					t.Errorf("n=%d: the state of %s is %q", n, other.cfg.ID, got)
				}
			}
			c.within(repairTime, "one cluster", func() bool { return c.allSee(2*n, StatusUp) && c.sameState() })
		}
	}
}

// Members that received the other cluster as an answer compare their tables with further members.
func TestClustersThatMeetAgreeSoon(t *testing.T) {
	measureMeeting(t, 4, 300*time.Millisecond)
}

func TestLargeClustersThatMeetAgreeSoon(t *testing.T) {
	testenv.Long(t)
	measureMeeting(t, 16, 700*time.Millisecond)
}

func measureMeeting(t *testing.T, n int, most time.Duration) {
	var times []time.Duration
	for seed := range uint64(20) {
		c, first, second := twoClusters(t, 4730+seed, n)
		start := c.now
		c.join(first[0], answerPatience, second[1].at)
		c.within(repairTime, "one cluster", func() bool { return c.allSee(2*n, StatusUp) })
		times = append(times, c.now.Sub(start))
	}
	slices.Sort(times)
	if median := times[len(times)/2]; median > most {
		t.Errorf("two clusters of %d members agree after %v, want at most %v", n, median, most)
	}
}

// A list of addresses often includes the node itself, members of its cluster, and hosts that are down.
func TestJoinMergesTheClustersOfAllAddresses(t *testing.T) {
	c, first, second := twoClusters(t, 4720, 4)
	c.join(first[0], joinTime, first[0].at, first[1].at, addressOf(999), second[1].at)
	if !first[0].shows(second...) {
		t.Errorf("the node shows %v", first[0].View())
	}
}

func TestJoinOfOwnAddressIsDone(t *testing.T) {
	c := formed(t, 4721, 2, nil)
	if r := c.join(c.nodes[1], hopTime, c.nodes[1].at); !r.Answered() {
		t.Error("not answered")
	}
}

func TestJoinWithoutAnswerIsNotDone(t *testing.T) {
	c := formed(t, 4722, 2, nil)
	r := c.nodes[1].RequestJoin(c.now, []netip.AddrPort{c.nodes[1].at, addressOf(999)})
	if c.run(time.Minute, r.Done) || r.Answered() {
		t.Error("done without an answer")
	}
	c.nodes[1].EndJoin(c.now, r)
	sent := c.nodes[1].Stats().JoinsSent
	c.run(time.Minute, nil)
	if after := c.nodes[1].Stats().JoinsSent; after != sent {
		t.Errorf("%d Joins after the end of the request", after-sent)
	}
}

// The tables of two clusters that write state all the time are never equal.
func TestJoinIsDoneWhileStateChanges(t *testing.T) {
	testenv.Long(t)
	c, first, second := twoClusters(t, 4723, 4)
	r := first[0].RequestJoin(c.now, []netip.AddrPort{second[0].at})
	isDone := func() bool {
		for _, n := range c.nodes {
			c.write(n, field(1, "", fmt.Sprint(c.now)))
		}
		return c.run(time.Millisecond, r.Done)
	}
	start := c.now
	for !isDone() {
		if c.now.Sub(start) > repairTime {
			t.Fatal("not done")
		}
	}
	t.Logf("done after %v", c.now.Sub(start))
	if !first[0].shows(second...) {
		t.Errorf("the node shows %v", first[0].View())
	}
}

func TestNodeWithoutSeedsLooksForFormerMembers(t *testing.T) {
	for _, isUp := range []bool{true, false} {
		c := formed(t, 4724, 3, nil)
		old := c.nodes[0]
		former := RejoinAddresses(old.View())
		if want := []netip.AddrPort{addressOf(1), addressOf(2)}; !slices.Equal(slices.SortedFunc(slices.Values(former), netip.AddrPort.Compare), want) {
			t.Fatalf("%v, want %v", former, want)
		}
		c.crash(old)
		if !isUp {
			c.crash(c.nodes[1])
			c.crash(c.nodes[2])
		}
		c.run(time.Second, nil)
		n, err := New(old.cfg)
		if err != nil {
			t.Fatal(err)
		}
		n.Rejoin(c.now, former)
		back := c.begin(old.cfg, n)
		took := c.within(rejoinPeriods*period+hopTime, "joined", back.Joined)
		if members := back.table.LiveCount(); isUp && (members != 3 || took > 50*time.Millisecond) || !isUp && (members != 1 || took != rejoinPeriods*time.Second) {
			t.Errorf("others run: %v; joined after %v with %d members", isUp, took, members)
		}
	}
}

func TestNodeWithoutSeedsStartsWhenTheMembersThatItHeardAreGone(t *testing.T) {
	c := formed(t, 4724, 3, nil)
	old, first, second := c.nodes[0], c.nodes[1], c.nodes[2]
	former := RejoinAddresses(old.View())
	c.crash(old)
	c.cut = func(from, _ netip.AddrPort) bool { return from == old.at }
	n, err := New(old.cfg)
	if err != nil {
		t.Fatal(err)
	}
	n.Rejoin(c.now, former)
	n.Expect([]string{first.cfg.ID, second.cfg.ID})
	back := c.begin(old.cfg, n)
	if c.run(4*rejoinPeriods*period, back.Joined) {
		t.Fatal("the node has started alone, although it hears members")
	}
	c.crash(first)
	c.crash(second)
	c.within(rejoinPeriods*period+hopTime, "joined", back.Joined)
	if c.run(time.Minute, func() bool { return back.View().Freshness != FreshnessPending }) {
		t.Error("the view is current without the members of the last run")
	}
}

// A node that has only answered the Join has not merged its cluster with this one.
func TestRequestWaitsForASeedThatFallsSilent(t *testing.T) {
	c := formed(t, 4711, 3, nil)
	n, seed := c.start(c.config(9)), c.nodes[0]
	r := n.RequestJoin(c.now, []netip.AddrPort{seed.at})
	c.step(n)
	c.cut = func(from, to netip.AddrPort) bool { return r.Answered() && (from == n.at || to == n.at) }
	if c.run(time.Minute, r.Done) || !r.Answered() {
		t.Fatalf("answered %v, done %v, with the view\n%v", r.Answered(), r.Done(), n.View())
	}
	n.EndJoin(c.now, r)
	if c.step(n); len(n.agreement.named) > 0 {
		t.Error("the node asks the seed after the end of the request")
	}
}

// The members together make one reconnect attempt per period for every four lost members, and at most
// two. The size of the cluster does not matter.
func TestReconnectAttemptsDoNotGrowWithTheCluster(t *testing.T) {
	for _, test := range []struct {
		live, dead int
		want       uint64 // in 400 periods, where a quarter is five standard deviations
	}{{4, 4, 400}, {16, 4, 400}, {8, 16, 800}} {
		c := formed(t, 450, test.live+test.dead, nil)
		for _, n := range c.nodes[test.live:] {
			c.crash(n)
		}
		c.within(massDetectTime, "all crashes are seen everywhere", func() bool { return c.allSee(test.live, StatusUp) })
		before := c.reconnectAttempts()
		c.run(400*period, nil)
		if got := c.reconnectAttempts() - before; got < test.want*3/4 || got > test.want*5/4 {
			t.Errorf("%d of %d members are lost: %d attempts, want about %d", test.dead, test.live+test.dead, got, test.want)
		}
	}
}

func TestRemovedMemberGetsNoReconnectAttempt(t *testing.T) {
	c := formed(t, 451, 4, nil)
	leaver := c.nodes[3]
	if err := leaver.Leave(c.now); err != nil {
		t.Fatal(err)
	}
	c.step(leaver)
	c.run(100*time.Second, nil)
	if got := c.reconnectAttempts(); got != 0 {
		t.Errorf("%d attempts", got)
	}
}

// reconnectAttempts returns the attempts of all running nodes.
func (c *cluster) reconnectAttempts() (sum uint64) {
	for _, n := range c.up() {
		sum += n.Stats().ReconnectAttempts
	}
	return sum
}

// restartAll restarts all nodes that run, one after the other, each through another one.
func (c *cluster) restartAll(gap time.Duration) {
	running := c.up()
	for i, old := range running {
		c.crash(old)
		c.run(200*time.Millisecond, nil)
		c.start(old.cfg, running[(i+1)%len(running)].at)
		c.run(gap, nil)
	}
}

// countDead returns how many of the given members each node shows as dead, at least.
func (c *cluster) countDead(ids ...string) int {
	least := len(ids)
	for _, n := range c.up() {
		count := 0
		for _, id := range ids {
			if m, _ := n.View().Get(id); m.Status == StatusDead {
				count++
			}
		}
		least = min(least, count)
	}
	return least
}

func TestDeadMembersAreRememberedAfterARollingRestart(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct {
		size, dead int
		loss       float64
	}{{3, 1, 0}, {10, 1, 0}, {10, 1, 0.1}, {40, 20, 0.05}} {
		c := formed(t, uint64(5000+test.size), test.size, nil)
		var ids []string
		for _, n := range c.nodes[test.size-test.dead:] {
			c.crash(n)
			ids = append(ids, n.cfg.ID)
		}
		c.run(10*time.Second, nil)
		c.loss = test.loss
		c.restartAll(2 * time.Second)
		if count := c.countDead(ids...); count < test.dead {
			t.Errorf("%+v: a node knows %d dead members", test, count)
		}
		// They are forgotten at the same time as if no node had restarted.
		for _, n := range c.up() {
			for _, e := range n.table.Gone() {
				if age := c.now.Sub(e.VerdictChangedAt()); age < 5*time.Second {
					t.Errorf("%s: %s is dead since %v", n.cfg.ID, e.ID(), age)
				}
			}
		}
	}
}

// A node without a cluster remembers the dead of its last run, and forgets them in time.
func TestDeadMembersOfTheLastRun(t *testing.T) {
	testenv.Slow(t)
	c := formed(t, 5100, 3, nil)
	c.crash(c.nodes[2])
	c.within(detectTime, "the verdict", func() bool { return len(c.nodes[0].table.Gone()) > 0 })
	c.run(7*time.Second, nil)
	dead := c.nodes[0].Dead(c.now)
	if len(dead) != 1 || dead[0].ID != "node-002" || dead[0].GoneSeconds != 7 {
		t.Fatalf("%+v", dead)
	}
	fresh := newCluster(t, 5101)
	n := fresh.start(fresh.config(0))
	live := n.table.Self().Record()
	live.ID, live.Generation, live.GoneSeconds = "node-003", 1<<32, 7
	n.RememberDead(fresh.now, append(dead, hearsayv1.NodeRecord{ID: "bad", GoneSeconds: 1}, live))
	fresh.run(time.Second, nil)
	if m, _ := n.View().Get("node-002"); m.Status != StatusDead || fresh.countDead("node-003") > 0 || n.table.Len() != 2 {
		t.Errorf("%v", n.View())
	}
	fresh.run(7*24*time.Hour-15*time.Second, nil)
	if m, _ := n.View().Get("node-002"); m.Status != StatusDead {
		t.Errorf("%v", n.View())
	}
	fresh.run(12*time.Second, nil)
	if m, _ := n.View().Get("node-002"); m.ID != "" {
		t.Errorf("%s is still known", m.ID)
	}
}

// A node that compares its table with all members is new to them in an answer, and not in an update.
func TestSeedAndThreeOthersSendTheDead(t *testing.T) {
	for seed := range uint64(10) {
		c := formed(t, seed, 8, nil)
		c.crash(c.nodes[7])
		c.run(10*time.Second, nil)
		senders := map[netip.AddrPort]bool{}
		c.spy = func(from *testNode, out Outbound, _ int) {
			if delta := out.Envelope.Delta; out.Target == addressOf(9) && delta != nil && delta.Records[0].GoneSeconds > 0 {
				senders[from.at] = true
			}
		}
		n := c.start(c.config(9), addressOf(0), addressOf(1), addressOf(2), addressOf(3), addressOf(4), addressOf(5), addressOf(6))
		c.run(time.Second, nil)
		if first := n.lifecycle.joining.seed.address; !senders[first] || len(senders) < deadSenders {
			t.Errorf("the seed is %v, and the senders are %v", first, senders)
		}
	}
}

// In a large cluster, a member looks for its absent seeds only by chance, unless it has seen a cold start.
func TestMemberOfALargeClusterAsksItsColdSeedInEachPeriod(t *testing.T) {
	testenv.Slow(t)
	const size = 4 * seedSeekers
	c := newCluster(t, 9100)
	c.grow(size)
	c.within(massStartTime, "all Up", func() bool { return c.allSee(size, StatusUp) })
	for i := size; i < size+8; i += 2 {
		cold, own := addressOf(i), addressOf(i+1)
		c.cut = func(from, to netip.AddrPort) bool { return from == own && to != cold }
		first := c.start(c.config(i), addressOf(2*size)) // that node does not run
		second := c.start(c.config(i+1), cold, addressOf(0))
		asked := func() *seed { return second.lifecycle.findSeed(func(s *seed) bool { return s.address == cold }) }
		c.within(exchangeTime, "the answer", func() bool { return asked().key != 0 })
		first.down, c.cut = true, nil
		c.within(period, "the join", func() bool { return second.stage == stageUp && second.View().Len() > size })
		joinedAt := c.now
		c.within(period, "a Join to the cold seed", func() bool { return asked().lastAt >= joinedAt })
	}
}

// Two seeds start at once. The first answers the second that it has not joined, and then each begins a cluster with
// other nodes.
func TestClustersOfAColdStartMergeBeforeTheirViewsAreCurrent(t *testing.T) {
	for seed := range uint64(20) {
		c := newCluster(t, 9000+seed)
		c.start(c.config(0), addressOf(2)) // that node does not run yet
		second := c.start(c.config(1), addressOf(0), addressOf(3))
		c.within(exchangeTime, "the answer", func() bool { return second.lifecycle.seeds.list[0].key != 0 })
		c.cut = func(from, to netip.AddrPort) bool { return from.Addr().As4()[3]%2 != to.Addr().As4()[3]%2 }
		c.start(c.config(2))
		c.start(c.config(3))
		c.run(period/2, nil)
		if second.View().Len() != 2 {
			t.Fatalf("the second seed sees %d members, want a cluster of 2", second.View().Len())
		}
		c.cut = nil
		c.within(coldPeriods*period-period/2, "one cluster", func() bool { return c.allSee(4, StatusUp) })
	}
}

// A node has had the address of the only seed for a while. Later, the seed starts there.
func TestNodeFindsTheSeedAtItsEarlierAddress(t *testing.T) {
	c := newCluster(t, 9100)
	cfg := c.config(1)
	own := cfg.Endpoints
	cfg.Endpoints = c.config(0).Endpoints
	n := c.start(cfg, addressOf(0))
	c.run(period, nil)
	n.at = own[0].Address
	if err := n.SetEndpoints(c.now, own); err != nil {
		t.Fatal(err)
	}
	c.start(c.config(0), addressOf(0))
	c.within(reconnectTime, "one cluster", func() bool { return c.allSee(2, StatusUp) })
}
