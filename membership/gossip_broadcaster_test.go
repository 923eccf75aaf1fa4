package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/sendqueue"
)

// A gossip interval is 200 ms. After an update the first round starts within 50 ms, and
// the next one after the interval. A death brings the next round forward, but only once
// in each interval. Otherwise a split with many deaths would shorten all of them.
func TestGossipRoundsStartSoonAfterUpdatesAndDeaths(t *testing.T) {
	c := formed(t, 20, 12, nil)
	n := c.nodes[0]
	n.begin(c.now)
	updates := &n.updates
	declare := func(i int) { n.detector.declare(n.table.Lookup(c.nodes[i].key)) }
	scheduled := c.now.Add(200 * time.Millisecond)
	expect := func(event string, isSoon bool) {
		t.Helper()
		if wait := updates.gossipAt.Sub(n.now); isSoon != (wait <= 50*time.Millisecond+1) {
			t.Errorf("after %s, the next round starts in %v", event, wait)
		}
		updates.gossipAt = scheduled
	}

	updates.broadcast(sendqueue.ID{Subject: n.key, Accuser: c.nodes[1].key}, 0, false)
	expect("the first update", true)
	updates.successorTurn = 2
	updates.broadcast(sendqueue.ID{Subject: n.key, Accuser: c.nodes[2].key}, 0, false)
	expect("another accusation", false)
	if updates.successorTurn != 2 {
		t.Error("another accusation starts the turns of the successors again")
	}
	declare(3)
	expect("a death", true)
	if updates.successorTurn != 0 {
		t.Error("the first successor does not receive the death first")
	}
	declare(4)
	expect("another death in the same interval", false)

	member := n.table.Lookup(c.nodes[6].key)
	updates.broadcastState(member.Key(), 0, 0)
	expect("a state that the node does not have", false)
	n.table.UpdateStateVersion(member, 3)
	updates.broadcastState(member.Key(), 0, 0)
	expect("the first update of a state", true)

	n.begin(scheduled)
	scheduled = scheduled.Add(200 * time.Millisecond)
	updates.gossipAt = scheduled
	declare(5)
	expect("a death in the next interval", true)
}

// Almost all waiting updates came from the receiver of an envelope, and do not go back there.
func TestEnvelopeExaminesFewWaitingUpdates(t *testing.T) {
	const receiver, waiting, limit = 7, 60_000, 256
	c, err := New(newCluster(t, 21).config(0))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Join(1); err != nil {
		t.Fatal(err)
	}
	for i := range waiting {
		rec, source := recordOf(fmt.Sprintf("peer-%d", i), 1), uint64(receiver)
		if _, _, err := c.table.Merge(c.now, &rec); err != nil {
			t.Fatal(err)
		}
		if i == waiting-1 {
			source = 0
		}
		c.updates.broadcast(sendqueue.ID{Subject: c.table.LookupID(rec.ID).Key()}, source, false)
	}
	d := &draft{}
	c.updates.records.Drop(sendqueue.ID{Subject: c.key}) // the node's own record
	envelopes := 0
	for ; len(d.records) == 0 && envelopes < 2*waiting/limit; envelopes++ {
		d.reset(destination{key: receiver})
		c.updates.fill(d, nil)
	}
	if len(d.records) != 1 || envelopes < waiting/limit {
		t.Errorf("%d updates were examined for %d envelopes, and %d sent", waiting, envelopes, len(d.records))
	}
}

// Nodes that start together cause a burst of records and a mass start, which both slow the eager push down. The writes are
// large, so most nodes fetch them, and pass them on in a second push.
func TestPastStartsDoNotSlowWritesDown(t *testing.T) {
	const size, writes = 48, 9
	c := newCluster(t, 22)
	c.grow(size)
	c.within(massStartTime, "all are Up", func() bool { return c.allSee(size, StatusUp) })
	cfg := c.nodes[0].Coordinator.cfg
	c.run(cfg.ProbeInterval*3/2, nil)
	for _, phase := range []string{"at the end of the mass start", "after the mass start"} {
		var took []time.Duration
		for _, n := range c.nodes[:writes] {
			c.write(n, field(1, "", fmt.Sprintf("%*s", announcedSize, phase)))
			took = append(took, c.stateWithin(time.Minute, "all have the write"))
			c.run(cfg.GossipInterval/2, nil)
		}
		slices.Sort(took)
		// Four hops reach all nodes, and each takes at most the gap between two pushes and one latency.
		limit := 4 * (cfg.GossipInterval/eagerGap + 2*c.latency)
		if took[writes/2] > limit {
			t.Fatalf("%s, writes take %v, want a median of at most %v", phase, took, limit)
		}
		c.run(5*cfg.ProbeInterval, nil)
	}
}
