package membership

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// withQuarantine returns five members, of which node 1 hides node 2.
func withQuarantine(t *testing.T, seed uint64) *cluster {
	c := formed(t, seed, 5, nil)
	if err := c.nodes[1].Quarantine(c.now, QuarantineTarget{ID: c.nodes[2].cfg.ID}, time.Hour); err != nil {
		t.Fatal(err)
	}
	c.step(c.nodes[1])
	c.run(period, nil)
	return c
}

// awaitTolerantly is await for a tolerant wait.
func (c *cluster) awaitTolerantly(n *testNode) func() bool {
	done := c.await(n)
	inside{c: n.Coordinator}.TolerateQuarantines()
	return done
}

// tolerantTime allows for a helper in both stages of a checklist.
var tolerantTime = indirectTime(5) + checklistTime(5, hopTime)

// eachTolerantWait runs a test for a wait on each kind of node, in a quiet cluster and in one that keeps changing.
func eachTolerantWait(t *testing.T, test func(t *testing.T, c *cluster, n *testNode, run func(time.Duration, func() bool) bool)) {
	for i, role := range []string{"bystander", "hiding", "hidden"} {
		for _, isChanging := range []bool{false, true} {
			t.Run(fmt.Sprint(role, "/changing=", isChanging), func(t *testing.T) {
				c := withQuarantine(t, 520)
				run := c.run
				if isChanging {
					b := bustle{c: c, members: c.nodes[4:], gap: 20 * time.Millisecond, changesRecords: true}
					run = b.run
				}
				test(t, c, c.nodes[i], run)
			})
		}
	}
}

func TestTolerantWaitEndsOnEveryNodeWithoutAnEvent(t *testing.T) {
	eachTolerantWait(t, func(t *testing.T, c *cluster, n *testNode, run func(time.Duration, func() bool) bool) {
		(&bustle{c: c}).change(c.nodes[3])
		if !run(tolerantTime, c.awaitTolerantly(n)) || n.views.convergedExceptQuarantines == nil {
			t.Fatal("no partial result")
		}
		for _, other := range c.nodes {
			isAsked := n != c.nodes[1] || other != c.nodes[2]
			if isAsked && other.counterAt(c.nodes[3].cfg.ID) != 1 {
				t.Errorf("%s lacks the change", other.cfg.ID)
			}
		}
		n.AwaitConverged(c.now, false)
		run(tolerantTime, nil)
		if len(n.converged()) > 0 || run(tolerantTime, c.await(n)) {
			t.Error("an event during the quarantine")
		}

		c.nodes[1].Release(c.now, QuarantineTarget{ID: c.nodes[2].cfg.ID})
		c.step(c.nodes[1])
		run(period, nil)
		if !run(tolerantTime, c.awaitTolerantly(n)) || n.views.convergedExceptQuarantines != nil || len(n.converged()) == 0 {
			t.Error("no event after the quarantine")
		}
	})
}

func TestTolerantWaitNeedsEveryChangeAtTheHidingMember(t *testing.T) {
	eachTolerantWait(t, func(t *testing.T, c *cluster, n *testNode, run func(time.Duration, func() bool) bool) {
		c.alter = func(to netip.AddrPort, env *hearsayv1.Envelope) {
			for i := range env.State {
				if to == c.nodes[1].at && env.State[i].Owner == c.nodes[3].key {
					env.State[i].Owner = 1
				}
			}
		}
		(&bustle{c: c}).change(c.nodes[3])
		done := c.awaitTolerantly(n)
		if run(tolerantTime, done) {
			t.Fatal("a result although a member lacks the change")
		}
		c.alter = nil
		if !run(repairTime+tolerantTime, done) {
			t.Error("no result after the member has got the change")
		}
	})
}

func TestQuarantineExcusesNoOtherDifferenceOfTheView(t *testing.T) {
	c := withQuarantine(t, 521)
	v := &c.nodes[1].views
	if !v.differsOnlyByQuarantines() {
		t.Fatal("the view differs by more than the quarantine")
	}
	if err := c.nodes[1].SetZone(c.now, "moved"); err != nil {
		t.Fatal(err)
	}
	if v.differsOnlyByQuarantines() || v.changesApartFromQuarantines() >= v.table.Version() {
		t.Error("a change counts as shown before it is published")
	}
}

// The member says only that its view differs.
func TestTolerantWaitDoesNotGuessWhyAViewDiffers(t *testing.T) {
	eachTolerantWait(t, func(t *testing.T, c *cluster, n *testNode, run func(time.Duration, func() bool) bool) {
		if n == c.nodes[1] {
			n = c.nodes[3]
		}
		c.alter = func(_ netip.AddrPort, env *hearsayv1.Envelope) {
			env.Flags &^= uint32(hearsayv1.EnvelopeFlagOnlyQuarantines)
			if env.ChecklistReply != nil {
				env.ChecklistReply.ShownApartFromQuarantines = 0
			}
		}
		if run(tolerantTime, c.awaitTolerantly(n)) {
			t.Error("a result without the member's word")
		}
	})
}
