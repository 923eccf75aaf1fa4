package membership

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// falseVerdict returns a verdict of death against the present incarnation of a node.
func falseVerdict(victim *testNode) hearsayv1.NodeRecord {
	rec := victim.table.Self().Record()
	rec.Verdict = hearsayv1.VerdictDead
	return rec
}

// callDead lets the liar tell some nodes that the victim is dead.
func (c *cluster) callDead(victim, liar *testNode, receivers []*testNode) {
	for _, to := range receivers {
		c.hearsay(to, liar, falseVerdict(victim))
	}
}

// deathsShown returns how often a node has shown a member as dead.
func (n *testNode) deathsShown(id string) (count int) {
	for _, e := range n.events {
		if isDead(e) && e.(MemberStatusChanged).Member.ID == id {
			count++
		}
	}
	return count
}

// wantDeathsShown fails if a node has shown the victim as dead more often than it has died.
func (c *cluster) wantDeathsShown(victim *testNode, deaths int) {
	c.t.Helper()
	for _, n := range c.nodes {
		if shown := n.deathsShown(victim.cfg.ID); shown > deaths {
			c.t.Errorf("%s has shown the victim as dead %d times, want at most %d", n.cfg.ID, shown, deaths)
		}
	}
}

// One member calls another one dead again and again. No user sees that. The victim also stays live in
// the tables, on which probes, calls and its state depend.
func TestHostileVerdictsAreNeverShown(t *testing.T) {
	const n, duration = 5, 15 * time.Second
	for name, receivers := range map[string][2]int{"the others": {1, n - 1}, "one other": {1, 2}, "the victim": {0, 1}} {
		for _, gap := range []time.Duration{50 * time.Millisecond, 200 * time.Millisecond, time.Second} {
			t.Run(fmt.Sprintf("to %s every %v", name, gap), func(t *testing.T) {
				c := formed(t, 3430, n, nil)
				victim, observer, liar := c.nodes[0], c.nodes[1], c.nodes[n-1]
				var dead time.Duration
				for range duration / gap {
					c.callDead(victim, liar, c.nodes[receivers[0]:receivers[1]])
					next := c.now.Add(gap)
					c.run(gap, func() bool { return observer.table.LookupID(victim.cfg.ID).Live() })
					dead += gap - next.Sub(c.now)
					c.run(next.Sub(c.now), nil)
				}
				c.wantDeathsShown(victim, 0)
				// With an inquiry for each verdict, it is dead for half of the time or more, unless they are rare.
				if dead > duration/4 {
					t.Errorf("the victim was dead in a table for %v of %v", dead, duration)
				}
			})
		}
	}
}

// The last probe of the victim becomes too old while it asks others about a false verdict. It has not checked
// whether members reach it, so it must not conclude that they do not.
func TestHostileVerdictJustBeforeTheLastProbeExpires(t *testing.T) {
	c := formed(t, 3431, 4, nil)
	victim, liar := c.nodes[0], c.nodes[3]
	victim.own.reach.reachedAt = c.now.Add(time.Millisecond - victim.Coordinator.cfg.PauseTolerance)
	c.callDead(victim, liar, c.nodes) // nobody probes it now
	c.run(2*pendingPeriods*time.Second, nil)
	c.wantDeathsShown(victim, 0)
	if !c.allSee(4, StatusUp) {
		t.Error("the verdict stands")
	}
}

// A member was really dead. Lies about it do not delay its return, and do not put it out again.
func TestHostileMemberCannotKeepAReturningMemberOut(t *testing.T) {
	const n, absence, gap = 5, 12 * time.Second, 100 * time.Millisecond
	verdicts := func(c *cluster, victim, liar *testNode) { c.callDead(victim, liar, c.nodes[:n-1]) }
	accusations := func(c *cluster, victim, liar *testNode) {
		victim.Handle(c.now, Inbound{Source: liar.at, Network: "udp", Version: 1, Envelope: &hearsayv1.Envelope{
			Sender: liar.key, Generation: liar.nonce, Accusations: []hearsayv1.Accusation{{
				Subject: victim.key, Generation: uint64(victim.Generation()), Incarnation: uint32(victim.table.Self().Incarnation()),
				Accuser: liar.key, Evidence: hearsayv1.EvidenceNack,
			}},
		}})
		c.step(victim)
	}
	pause := func(c *cluster, victim *testNode) {
		c.pause(victim, c.now.Add(absence))
		c.run(absence, nil)
	}
	cut := func(c *cluster, victim *testNode) {
		c.cut = func(from, to netip.AddrPort) bool { return from == victim.at || to == victim.at }
		c.run(absence, nil)
		c.cut = nil
	}
	for name, test := range map[string]struct {
		vanish func(c *cluster, victim *testNode)
		lie    func(c *cluster, victim, liar *testNode)
	}{
		"verdicts after a pause":    {pause, verdicts},
		"verdicts after a cut":      {cut, verdicts},
		"accusations after a pause": {pause, accusations},
	} {
		t.Run(name, func(t *testing.T) {
			c := formed(t, 3432, n, nil)
			victim, liar := c.nodes[0], c.nodes[n-1]
			test.vanish(c, victim)
			c.within(maxReturnDelay*time.Second, "the victim learns of its death", victim.own.delay.isOut)
			// Tables that change all the time are rarely equal, so it may catch up for patiencePeriods. Then it
			// must stay for longer than an acquittal lasts.
			end := victim.own.delay.liveAt.Add(patiencePeriods*time.Second + 2*victim.Coordinator.cfg.PauseTolerance)
			for c.now < end {
				test.lie(c, victim, liar)
				c.run(gap, nil)
			}
			if returns := victim.Stats().Returns; returns != 1 || victim.own.delay.isOut() {
				t.Errorf("the victim has returned %d times, and is out: %v", returns, victim.own.delay.isOut())
			}
			for _, n := range c.nodes {
				if status := n.statusOf(victim.cfg.ID); !status.Live() {
					t.Errorf("%s shows the victim as %v", n.cfg.ID, status)
				}
			}
			c.wantDeathsShown(victim, 1)
		})
	}
}

// A node cannot check the word of a member that its users have seen it as dead: its host may have been
// suspended. So it catches up, which is short however often that happens.
func TestHostileReportsOfADeathCostOnlyTheShortestDelay(t *testing.T) {
	c := formed(t, 3433, 4, nil)
	victim, liar := c.nodes[0], c.nodes[3]
	for i := range uint64(10) {
		rec := falseVerdict(victim)
		rec.GoneSeconds = 1000
		c.hearsay(victim, liar, rec)
		c.within(returnTime, "the victim is back", func() bool { return victim.Stats().Returns > i && c.allSee(4, StatusUp) })
	}
}
