package membership

import (
	"testing"
	"time"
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
	c.within(time.Second, "the event", func() bool {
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
	before := n.sent
	c.run(10*time.Second, nil)
	idle := n.sent - before
	if idle > 2*(10+3) {
		t.Errorf("%d datagrams in 10 idle periods", idle)
	}
	n.events = nil
	n.AwaitConverged(c.now, true)
	c.step(n)
	c.within(3*time.Millisecond, "an event without a change", func() bool { return len(n.converged()) == 1 })
	n.AwaitConverged(c.now, false)
	before = n.sent
	c.run(10*time.Second, nil)
	if sent := n.sent - before; sent > idle+6 {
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
	c.within(4*time.Second, "the event after the death of the member", func() bool {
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
			c.within(10*time.Second, "the event", func() bool { return len(n.converged()) > 0 })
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
	c.within(1500*time.Millisecond, "an event that is not awaited", func() bool { return len(n.converged()) > 0 })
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
	if a := n.Agreement(c.now); a.Ratio != 1 || a.Members < 5 || a.Members > 9 {
		t.Errorf("without a change: %+v", a)
	}
	if err := n.SetZone(c.now, "moved"); err != nil {
		t.Fatal(err)
	}
	if a := n.Agreement(c.now); a.Ratio != 0 || a.Members < 5 {
		t.Errorf("after a change that no other member has: %+v", a)
	}
	if a := n.Agreement(c.now.Add(10*time.Second + 1)); a.Members != 0 || a.Ratio != 1 {
		t.Errorf("after ten periods without a datagram: %+v", a)
	}
}
