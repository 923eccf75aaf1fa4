package membership

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/sendqueue"
)

func TestAccusedMemberRefutes(t *testing.T) {
	c := formed(t, 7, 5, nil)
	victim, accuser := c.nodes[3], c.nodes[1]
	accuser.detector.accuse(accuser.table.Lookup(victim.key), hearsayv1.EvidenceSilence)
	c.step(accuser)
	c.within(350*time.Millisecond, "a greater incarnation everywhere", func() bool {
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
	c.within(350*time.Millisecond, "a new generation everywhere", func() bool { return victim.Generation() > old && c.allSee(3, StatusUp) })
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
			took := c.within(350*time.Millisecond, "the new generation is Up everywhere", func() bool { return fresh.Joined() && c.allSee(5, StatusUp) })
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
	c.within(350*time.Millisecond, "all Up", func() bool { return c.allSee(4, StatusUp) })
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
	c.within(50*time.Millisecond, "joined through the lone seed", fresh.Joined)
	if g := Generation(fresh.Generation()); g.Counter() != 1 {
		t.Fatalf("generation %v", g)
	}
	fresh.SetSeeds(c.now, []netip.AddrPort{addressOf(50), addressOf(0)})
	took := c.within(9*time.Second, "one cluster", func() bool { return c.allSee(5, StatusUp) })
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
	c.within(400*time.Millisecond, "Up everywhere", func() bool { return victim.Generation() > old && c.allSee(4, StatusUp) })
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
	n.own.renew(0)
	d := n.open(destination{address: addressOf(99)})
	n.updates.fill(d, nil)
	if len(d.records) == 0 || d.records[0].ID != n.cfg.ID {
		t.Errorf("%s is sent first", d.records[0].ID)
	}
}
