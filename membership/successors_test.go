package membership

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/records"
)

// The successors of a key are the next keys in order. After the last key comes the
// first.
func TestSuccessorsAreNextOnTheRing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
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
	c.within(350*time.Millisecond, "all see all", func() bool { return c.allSee(8, StatusUp) })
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
	c := newCluster(t, 11)
	nodes := c.grow(48)
	c.within(600*time.Millisecond, "all see all", func() bool { return c.allSee(48, StatusUp) })
	limit := nodes[0].Coordinator.cfg.GossipInterval/firstRoundFraction + 20*time.Millisecond
	for i := range 20 {
		c.run(10*time.Second, nil)
		zone := string(rune('a' + i))
		if err := nodes[i].SetZone(c.now, zone); err != nil {
			t.Fatal(err)
		}
		c.step(nodes[i])
		id := nodes[i].cfg.ID
		c.within(limit, "all know", func() bool {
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
	followers := n.updates.successorKeys()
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
