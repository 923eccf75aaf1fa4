package membership

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// allFacts returns each combination of facts.
func allFacts() (all []facts) {
	for bits := range 1 << 6 {
		has := func(i int) bool { return bits>>i&1 == 1 }
		all = append(all, facts{has(0), has(1), has(2), has(3), has(4), has(5)})
	}
	return all
}

// transition is the result for the facts that match its condition and no earlier one.
type transition struct {
	when func(facts) bool
	to   selfState
	do   actions
}

func transitions() map[selfState]map[trigger][]transition {
	const live, asking, unreachable, out = selfLive, selfAsking, selfUnreachable, selfReturning
	const stepOut, awaitProbe = doPublishReturning | doRefute, doPublishReturning | doCheckAddress
	var (
		always    = func(facts) bool { return true }
		reachable = func(f facts) bool { return f.isReachable }
		explained = func(f facts) bool { return f.isExplained }
		shown     = func(f facts) bool { return f.isShown }
		accused   = func(f facts) bool { return f.isAccused }
		checking  = func(f facts) bool { return f.isChecking }
		justLive  = func(f facts) bool { return f.wasJustLive }
		confirmed = func(f facts) bool { return f.isShown || f.isExplained }
	)
	both := func(a, b func(facts) bool) func(facts) bool { return func(f facts) bool { return a(f) && b(f) } }
	stays := func(s selfState) []transition { return []transition{{always, s, 0}} }
	return map[selfState]map[trigger][]transition{
		live: {
			onAccusation: {{reachable, live, doRefute}, {always, live, doCheckAddress}},
			onVerdict: {
				{both(explained, reachable), out, doStartDelay | stepOut},
				{both(shown, reachable), out, doStartShortestDelay | stepOut},
				{confirmed, unreachable, awaitProbe},
				{both(justLive, reachable), live, doRefute},
				{justLive, live, doCheckAddress},
				{reachable, asking, doAsk | doAwaitAnswers},
				{always, asking, doAsk | doAwaitAnswers | doCheckAddress},
			},
			onRefutedVerdict: {
				{both(shown, explained), out, doStartDelay | doPublishReturning},
				{shown, out, doStartShortestDelay | doPublishReturning},
				{always, live, 0},
			},
			onRemoval:     {{confirmed, out, doStartShortestDelay | doPublishReturning}, {always, live, 0}},
			onFalseRecord: {{always, live, doRefute}},
			onLossyLink:   {{always, out, doStartDelay | stepOut}},
			onProbe:       {{accused, live, doRefute}, {always, live, 0}},
			onAnswersDue:  stays(live), onNewEndpoints: stays(live), onNewGeneration: stays(live),
			onDelayEnding: stays(live), onCaughtUp: stays(live), onOneWayOutage: stays(live),
		},
		asking: {
			onAccusation: {{reachable, live, doRefute}, {always, asking, doCheckAddress}},
			onVerdict: {
				{both(explained, reachable), out, doStartDelay | stepOut},
				{both(shown, reachable), out, doStartShortestDelay | stepOut},
				{confirmed, unreachable, awaitProbe},
				{always, asking, 0},
			},
			onRefutedVerdict: {
				{both(shown, both(explained, reachable)), out, doStartDelay | stepOut},
				{both(shown, reachable), out, doStartShortestDelay | stepOut},
				{shown, unreachable, awaitProbe},
				{always, asking, 0},
			},
			onFalseRecord: {{always, live, doRefute}},
			onAnswersDue: {
				{reachable, live, doNoteLive | doRefute},
				{checking, asking, doCheckAddress | doAwaitAnswers},
				{always, unreachable, awaitProbe},
			},
			onNewGeneration: {{always, live, 0}},
			onRemoval:       stays(asking), // onNewGeneration comes first
			onProbe:         stays(asking), onNewEndpoints: stays(asking), onDelayEnding: stays(asking), onCaughtUp: stays(asking),
			onLossyLink: stays(asking), onOneWayOutage: stays(asking),
		},
		unreachable: {
			onAccusation:  {{reachable, unreachable, doRefute}, {always, unreachable, doCheckAddress}},
			onVerdict:     {{reachable, unreachable, doRefute}, {always, unreachable, doCheckAddress}},
			onFalseRecord: {{always, unreachable, doRefute}},
			onProbe:       {{always, out, doStartDelay | doRefute}},

			onRefutedVerdict: stays(unreachable), onRemoval: stays(unreachable), onAnswersDue: stays(unreachable),
			onNewEndpoints: stays(unreachable), onNewGeneration: stays(unreachable),
			onDelayEnding: stays(unreachable), onCaughtUp: stays(unreachable),
			onLossyLink: stays(unreachable), onOneWayOutage: stays(unreachable),
		},
		out: {
			onAccusation: {{reachable, out, doRestartDelay | doRefute}, {always, out, doCheckAddress}},
			onVerdict: {
				{both(explained, reachable), out, doStartDelay | doRefute},
				{reachable, out, doRefute},
				{always, unreachable, awaitProbe},
			},
			onRemoval:      {{explained, out, doStartShortestDelay}, {always, out, 0}},
			onFalseRecord:  {{always, out, doRefute}},
			onProbe:        {{accused, out, doRefute}, {always, out, 0}},
			onNewEndpoints: {{always, out, doStartShortestDelay}},
			onOneWayOutage: {{always, out, doExtendDelay}},
			onDelayEnding:  {{always, out, doCatchUp}},
			onCaughtUp:     {{always, live, doNoteLive | doPublishUp}},

			onRefutedVerdict: stays(out), onAnswersDue: stays(out), onNewGeneration: stays(out), onLossyLink: stays(out),
		},
	}
}

// forEachInput calls check with each standing, trigger and combination of facts.
func forEachInput(check func(s selfState, on trigger, f facts)) {
	for s := range selfStateCount {
		for on := range triggerCount {
			for _, f := range allFacts() {
				check(s, on, f)
			}
		}
	}
}

func TestStandingHasATransitionForEachInput(t *testing.T) {
	table := transitions()
	forEachInput(func(s selfState, on trigger, f facts) {
		for _, want := range table[s][on] {
			if want.when(f) {
				if to, do := s.next(on, f); to != want.to || do != want.do {
					t.Errorf("standing %d, trigger %d, %+v: standing %d and actions %b, want %d and %b", s, on, f, to, do, want.to, want.do)
				}
				return
			}
		}
		t.Fatalf("the table lacks standing %d, trigger %d, %+v", s, on, f)
	})
}

// A hostile member chooses the trigger and isShown. The other facts, and the faults of its link, are the node's own observations.
func TestForgedInputsCostAtMostTheShortestDelay(t *testing.T) {
	forEachInput(func(s selfState, on trigger, f facts) {
		if !f.isReachable || f.isExplained || s == selfUnreachable || on == onLossyLink || on == onOneWayOutage {
			return // the node is not healthy
		}
		to, do := s.next(on, f)
		if to == selfUnreachable || do&(doStartDelay|doExtendDelay) != 0 || to == selfReturning && s != selfReturning && !f.isShown {
			t.Errorf("standing %d, trigger %d, %+v: standing %d and actions %b", s, on, f, to, do)
		}
	})
}

func TestDeadNodeIsLiveOnlyAfterItHasCaughtUp(t *testing.T) {
	forEachInput(func(s selfState, on trigger, f facts) {
		to, do := s.next(on, f)
		wasDead, isDead := s == selfUnreachable || s == selfReturning, to == selfUnreachable || to == selfReturning
		if wasDead && !isDead && (s != selfReturning || on != onCaughtUp) ||
			!wasDead && isDead && do&doPublishReturning == 0 ||
			s != selfReturning && to == selfReturning && do&(doStartDelay|doStartShortestDelay) == 0 {
			t.Errorf("standing %d, trigger %d, %+v: standing %d and actions %b", s, on, f, to, do)
		}
	})
}

func (n *testNode) isOut() bool { return n.selfState == selfReturning }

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
	testenv.Slow(t)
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
				// If it asks about each verdict, it is dead for half of the time or more, unless they are rare.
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
	victim.address.reachedAt = c.now.Add(time.Millisecond - victim.Coordinator.cfg.PauseTolerance)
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
			c.within(firstPenalty, "the victim learns of its death", victim.isOut)
			// Tables that change all the time are rarely equal, so it may catch up for maxSyncPeriods. Then it
			// must stay for longer than it refutes verdicts without asking.
			end := victim.own.delay.liveAt.Add(maxSyncPeriods*time.Second + 2*victim.Coordinator.cfg.PauseTolerance)
			for c.now < end {
				test.lie(c, victim, liar)
				c.run(gap, nil)
			}
			if returns := victim.Stats().Returns; returns != 1 || victim.isOut() {
				t.Errorf("the victim has returned %d times, and is out: %v", returns, victim.isOut())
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
