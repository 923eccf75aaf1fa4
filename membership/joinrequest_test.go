package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"
)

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
	onlyWithoutRace(t)
	for _, n := range []int{1, 4, 32} {
		for seed := range uint64(10) {
			c, first, second := twoClusters(t, 4700+seed, n)
			joining, contacted := first[n/2], second[n/3]
			c.join(joining, 100*time.Millisecond, contacted.at)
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
			c.within(2*time.Second, "one cluster", func() bool { return c.allSee(2*n, StatusUp) && c.sameState() })
		}
	}
}

// Members that received the other cluster as an answer compare their tables with further members.
func TestClustersThatMeetAgreeSoon(t *testing.T) {
	onlyWithoutRace(t)
	for _, test := range []struct {
		n    int
		most time.Duration
	}{{4, 300 * time.Millisecond}, {16, 700 * time.Millisecond}} {
		var times []time.Duration
		for seed := range uint64(20) {
			c, first, second := twoClusters(t, 4730+seed, test.n)
			start := c.now
			c.join(first[0], 100*time.Millisecond, second[1].at)
			c.within(800*time.Millisecond, "one cluster", func() bool { return c.allSee(2*test.n, StatusUp) })
			times = append(times, c.now.Sub(start))
		}
		slices.Sort(times)
		if median := times[len(times)/2]; median > test.most {
			t.Errorf("two clusters of %d members agree after %v, want at most %v", test.n, median, test.most)
		}
	}
}

// A list of addresses often includes the node itself, members of its cluster, and hosts that are down.
func TestJoinMergesTheClustersOfAllAddresses(t *testing.T) {
	c, first, second := twoClusters(t, 4720, 4)
	c.join(first[0], 500*time.Millisecond, first[0].at, first[1].at, addressOf(999), second[1].at)
	if !first[0].shows(second...) {
		t.Errorf("the node shows %v", first[0].View())
	}
}

func TestJoinOfOwnAddressIsDone(t *testing.T) {
	c := formed(t, 4721, 2, nil)
	if r := c.join(c.nodes[1], time.Millisecond, c.nodes[1].at); !r.Answered() {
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
	onlyWithoutRace(t)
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
		if c.now.Sub(start) > 6*time.Second {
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
		took := c.within(6*time.Second, "joined", back.Joined)
		if members := back.table.LiveCount(); isUp && (members != 3 || took > 50*time.Millisecond) || !isUp && (members != 1 || took != rejoinPeriods*time.Second) {
			t.Errorf("others run: %v; joined after %v with %d members", isUp, took, members)
		}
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
