package membership

import (
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestNodeWithoutSeedsIsUpAtOnce(t *testing.T) {
	c := newCluster(t, 1)
	n := c.grow(1)[0]
	if !n.Joined() || n.View().Len() != 1 {
		t.Fatalf("joined %v, view\n%v", n.Joined(), n.View())
	}
	if g := Generation(n.Generation()); g.Counter() != 1 {
		t.Fatalf("generation %v", g)
	}
	if m, _ := n.View().Get("node-000"); m.Status != StatusUp {
		t.Fatalf("status %v", m.Status)
	}
}

func TestFiveNodesJoinThroughOneSeed(t *testing.T) {
	c := newCluster(t, 2)
	c.grow(5)
	took := c.within(joinTime, "all see five", func() bool { return c.allSee(5, StatusUp) })
	t.Logf("took %v", took)
	c.run(3*time.Second, nil)
	if !c.allSee(5, StatusUp) {
		t.Fatal("and do not stay so")
	}
	c.check()
}

// What a start of many at one seed costs, in time and in bytes, is bounded.
func TestMassJoinIsCheap(t *testing.T) {
	testenv.Slow(t)
	c := newCluster(t, 1000)
	c.grow(128)
	seen := c.within(massStartTime, "all see all", func() bool {
		for _, n := range c.nodes {
			if n.View().Len() != 128 {
				return false
			}
		}
		return true
	})
	c.within(joinTime, "all are Up everywhere", func() bool { return c.allSee(128, StatusUp) })
	bytes := 0
	for _, n := range c.nodes {
		bytes += n.bytes
	}
	t.Logf("all see all after %v; %d bytes", seen, bytes)
	if bytes > 4_600_000 {
		t.Fatalf("%d bytes", bytes)
	}
}

func TestAdditionalTicksChangeNothing(t *testing.T) {
	c := formed(t, 51, 5, nil)
	n := c.nodes[0]
	next := n.Tick(c.now, time.Time{})
	if next <= c.now {
		t.Fatalf("the next tick is due at %d, and it is %d", next, c.now)
	}
	for range 1000 {
		if again := n.Tick(c.now, time.Time{}); again != next {
			t.Fatalf("the next tick moves from %d to %d", next, again)
		}
	}
	if out := n.Outbound(); len(out) != 0 {
		t.Fatalf("ticks alone sent %d envelopes", len(out))
	}
	far := c.now.Add(1000 * time.Hour)
	if next := n.Tick(far, time.Time{}); next <= far {
		t.Fatalf("after a long sleep, the next tick is due at %d, and it is %d", next, far)
	}
}

func TestLateTickVoidsProbesWithoutAccusation(t *testing.T) {
	c := formed(t, 52, 5, nil)
	n := c.nodes[0]
	// The node sends a probe and then sleeps, while the ack waits.
	sent := n.Stats().ProbesSent
	c.within(nextProbeTime, "a probe is sent", func() bool { return n.Stats().ProbesSent > sent })
	sleep := func(d time.Duration) {
		late := c.now.Add(d)
		n.next = late
		n.Tick(late, time.Time{})
		n.Outbound()
		c.now = late
	}
	sleep(16 * time.Second)
	if s := n.Stats(); s.ProbesVoided != 1 || s.Accusations != 0 {
		t.Fatalf("%d voided, %d accusations", s.ProbesVoided, s.Accusations)
	}
}

func TestLateTickAgesASuspicionByOnePeriod(t *testing.T) {
	c := formed(t, 53, 3, nil)
	n, victim := c.nodes[0], c.nodes[1]
	n.detector.accuse(n.table.Lookup(victim.key), hearsayv1.EvidenceNack)
	n.Tick(c.now-Instant(time.Hour), time.Time{}) // time that runs backwards stands still
	for i := range 4 {                            // the period of the accusation is no whole one
		c.now = c.now.Add(time.Minute)
		n.prober.report.Acks++
		n.Tick(c.now, time.Time{})
		if dead := n.statusOf(victim.cfg.ID) == StatusDead; dead != (i == 3) {
			t.Fatalf("after %d ticks, each a minute late, shown dead: %v", i+1, dead)
		}
	}
}

func TestPauseWithinTheToleranceIsNoDeath(t *testing.T) {
	testenv.Slow(t)
	for seed := range uint64(10) {
		c := formed(t, 60+seed, 8, nil)
		paused := c.nodes[3]
		for range 5 {
			// Datagrams wait during the pause.
			wake := c.now.Add(2900 * time.Millisecond)
			c.pause(paused, wake)
			c.run(6*time.Second, nil)
		}
		for _, n := range c.nodes {
			if slices.ContainsFunc(n.events, isDead) {
				t.Fatalf("seed %d: %s shows a death", c.seed, n.cfg.ID)
			}
		}
		c.within(suspectTime, "all Up", func() bool { return c.allSee(8, StatusUp) })
	}
}

// After a tick that is too late, a whole period follows. So a clock that jumps ages a suspicion by one
// period only.
func TestLatePeriodIsWhole(t *testing.T) {
	for late, want := range map[time.Duration]time.Duration{
		0: time.Second, minVoidLateness: time.Second - minVoidLateness,
		minVoidLateness + 1: time.Second, 900 * time.Millisecond: time.Second, 5 * time.Second: time.Second,
	} {
		c := formed(t, 3310, 3, nil)
		n := c.nodes[1]
		now := n.periodAt.Add(late)
		n.Tick(now, time.Unix(0, 0))
		if got := n.periodAt.Sub(now); got != want {
			t.Errorf("%v late: the next period starts after %v, want %v", late, got, want)
		}
	}
}

func TestQuietNodeKeepsNoBuffersOfItsJoin(t *testing.T) {
	for _, n := range formed(t, 1, 40, nil).nodes {
		kept := cap(n.sync.bucketAnswer.Records) + cap(n.views.changed)
		for _, d := range n.outbox.drafts {
			kept += cap(d.records)
		}
		if kept > 0 {
			t.Errorf("%s has room for %d records", n.cfg.ID, kept)
		}
	}
}

// An imported node has heard the members of the snapshot. So all nodes agree on the six that
// confirm a suspicion, and only later members may be invented.
func TestImportedNodeHasHeardAllMembers(t *testing.T) {
	const n = 40
	c := newCluster(t, 1)
	s := snapshotOf(t, c, n, 0, 0)
	for i := range n {
		c.imported(c.config(i), s)
	}
	for _, suspect := range c.nodes {
		confirmers := 0
		for _, other := range c.nodes {
			if other != suspect && suspicion.IsConfirmer(other.table, other.table.LookupID(suspect.cfg.ID), 6) {
				confirmers++
			}
		}
		if confirmers != 6 {
			t.Errorf("%d nodes confirm suspicions of %s, want 6", confirmers, suspect.cfg.ID)
		}
	}
	first := c.nodes[0]
	c.hearsay(first, c.nodes[1], recordOf("invented", 1))
	if e := first.table.LookupID("invented"); e == nil || first.table.IsTrusted(e) {
		t.Error("a member that was never heard is not in doubt")
	}
}
