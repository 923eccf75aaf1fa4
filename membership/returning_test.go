package membership

import (
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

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
			c.run(15*time.Second, nil)
			if status := member.statusOf(id); test.name == "receives only" && status != StatusDead {
				t.Errorf("during the fault the member is %v in its own view", status)
			}
			c.cut = nil
			c.run(time.Second, nil)
			if delays := eventsOf[ReturnDelayed](member); len(delays) != 1 {
				t.Errorf("%d events ReturnDelayed, want 1", len(delays))
			}
			if !c.everywhere(id, StatusDead) {
				t.Fatal("the member is not dead at all others")
			}
			c.requireEqualStatuses(10*time.Second, member)
			c.within(30*time.Second, "the member is back", func() bool { return c.allSee(8, StatusUp) })
		})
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
	c.within(600*time.Millisecond, "the member is live in all tables", func() bool {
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
	c.within(15*time.Second, "Converged after the quarantine", func() bool { return len(other.converged()) > count })
}

// AwaitConverged must not report a view that includes a member which has just crashed.
func TestAwaitConvergedWaitsForADetection(t *testing.T) {
	c := formed(t, 15, 5, nil)
	n, crashed := c.nodes[0], c.nodes[4]
	crashed.down = true
	n.events = nil
	n.AwaitConverged(c.now, true)
	c.within(10*time.Second, "Converged", func() bool { return len(n.converged()) > 0 })
	if status := n.statusOf(crashed.cfg.ID); status != StatusDead {
		t.Errorf("Converged while the crashed member is %v", status)
	}
}

// returnBench is the return delay of a node with a period of one second.
type returnBench struct {
	returnDelay
	t   *testing.T
	now Instant
}

func newReturnBench(t *testing.T) *returnBench {
	return &returnBench{returnDelay: returnDelay{period: time.Second}, t: t, now: 1}
}

// die lets the node die after a silence.
func (b *returnBench) die(s silence) { b.begin(b.now, s) }

// expect checks the rest of the delay, and lets it pass.
func (b *returnBench) expect(want time.Duration) {
	b.t.Helper()
	var got time.Duration
	if b.isOut() {
		got = b.liveAt.Sub(b.now)
	}
	if got != want {
		b.t.Errorf("the delay is %v, want %v", got, want)
	}
	b.now = b.now.Add(got)
	if _, hasEnded := b.step(b.now, b.now, false, false); hasEnded != (got > 0) {
		b.t.Errorf("the delay of %v has ended: %v", got, hasEnded)
	}
}

func TestFirstReturnDelayDependsOnTheSilence(t *testing.T) {
	for _, test := range []struct {
		silence silence
		want    time.Duration
	}{
		{silence{}, 0}, // a wrong verdict
		{silence{length: 2 * time.Second}, 15 * time.Second},
		{silence{length: 10 * time.Second}, 20 * time.Second},
		{silence{length: 39 * time.Second}, 30 * time.Second},
		{silence{length: 40 * time.Second}, 5 * time.Second}, // probably a split
		{silence{length: 10 * time.Second, isPause: true}, time.Second / 2},
	} {
		b := newReturnBench(t)
		t.Logf("%+v", test.silence)
		b.die(test.silence)
		b.expect(test.want)
	}
}

func TestReturnDelayDoublesWithEachDeath(t *testing.T) {
	b := newReturnBench(t)
	pause := silence{length: 5 * time.Second, isPause: true}
	for _, want := range []time.Duration{time.Second / 2, time.Minute, 2 * time.Minute, 4 * time.Minute, 8 * time.Minute, 8 * time.Minute} {
		b.die(silence{}) // does not count
		b.expect(0)
		b.beginShortest(b.now) // does not count either
		b.expect(time.Second / 2)
		b.die(pause)
		b.expect(want)
	}
	b.now = b.now.Add(returnMemory*time.Second - 1)
	b.die(pause)
	b.expect(480 * time.Second)
	b.now = b.now.Add(returnMemory * time.Second)
	b.die(pause)
	b.expect(time.Second / 2)
}

// A node that has not caught up at the end of its delay stays out, and one that did so too early must do
// it again.
func TestNodeCatchesUpBeforeItReturns(t *testing.T) {
	b := newReturnBench(t)
	b.die(silence{length: 10 * time.Second})
	tooEarly := b.now.Add(19 * time.Second)
	b.now = b.now.Add(25 * time.Second)
	if _, hasEnded := b.step(b.now, tooEarly, false, false); hasEnded || !b.mustCatchUp(b.now, tooEarly) {
		t.Errorf("the delay has ended: %v", hasEnded)
	}
	if _, hasEnded := b.step(b.now, b.now, false, false); !hasEnded || b.mustCatchUp(b.now, b.now) {
		t.Errorf("the delay has ended: %v", hasEnded)
	}
}

func TestAccusationRestartsTheReturnDelay(t *testing.T) {
	b := newReturnBench(t)
	b.die(silence{length: 10 * time.Second})
	b.now = b.now.Add(19 * time.Second)
	b.restart(b.now)
	b.expect(20 * time.Second)
}

func TestReturnDelayEndsAfterEightMinutesDespiteAccusations(t *testing.T) {
	b := newReturnBench(t)
	b.die(silence{length: 10 * time.Second})
	for range 47 {
		b.now = b.now.Add(10 * time.Second)
		b.restart(b.now)
	}
	b.expect(10 * time.Second)
}

func TestReturnDelayDoesNotEndDuringASilence(t *testing.T) {
	b := newReturnBench(t)
	b.die(silence{length: 10 * time.Second})
	b.now = b.now.Add(time.Hour)
	b.step(b.now, b.now, true, false)
	b.expect(20 * time.Second)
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
