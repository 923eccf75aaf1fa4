package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestCrashesThatComeTogetherAreOneEvent(t *testing.T) {
	testenv.Slow(t)
	const size, crashes, runs = 48, 12, 4
	for _, hasPartners := range []bool{false, true} {
		var times []time.Duration
		views := 0
		for seed := range uint64(runs) {
			c := newCluster(t, 5200+seed)
			c.configure = func(cfg *Config) { cfg.Partners = hasPartners }
			c.grow(size)
			c.run(30*time.Second, nil)
			for _, i := range c.rng.Perm(size)[:crashes] {
				c.crash(c.nodes[i])
			}
			times = append(times, c.within(massDetectTime, "all deaths", func() bool { return c.allSee(size-crashes, StatusUp) }))
			views += countFunc(eventsOf[TopologyUpdated](c.up()[0]), func(u TopologyUpdated) bool { return len(u.Dead) > 0 })
		}
		t.Logf("partners %v: %v, %d views", hasPartners, times, views)
		if meanOf(times) > 6*time.Second || views > 3*runs {
			t.Error("want at most 6 s and 3 views in the mean")
		}
	}
}

func TestVerdictWaitsOnePeriodForTheNext(t *testing.T) {
	s := newDetectorBench(t, 12)
	for suspect := 1; suspect <= 3; suspect++ {
		s.accuse(suspect, 9, 10, 11)
		s.periods(1, answered)
	}
	s.periods(1, answered)
	s.wantDeclared("the first is due")
	s.periods(1, answered)
	s.wantDeclared("it waits for the second, but not for the third", 1, 2)
	s.periods(1, answered)
	s.wantDeclared("the third has had its whole time", 1, 2, 3)
}

// splitOff cuts the links between some nodes and the others.
func (c *cluster) splitOff(side []*testNode) {
	isInside := func(at netip.AddrPort) bool {
		return slices.ContainsFunc(side, func(n *testNode) bool { return n.at == at })
	}
	c.cut = func(from, to netip.AddrPort) bool { return isInside(from) != isInside(to) }
}

func TestShortSplitKillsNobodyOnTheLargerSide(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct{ size, small int }{{5, 2}, {9, 3}, {9, 4}, {16, 5}, {16, 7}, {24, 4}} {
		for length := 3 * time.Second; length <= 8*time.Second; length += time.Second / 2 {
			t.Run(fmt.Sprint(test.small, " of ", test.size, " for ", length), func(t *testing.T) {
				c := formed(t, 5300+uint64(length.Milliseconds()), test.size, nil)
				c.run(15*time.Second, nil)
				small, large := c.nodes[:test.small], c.nodes[test.small:]
				c.splitOff(small)
				c.run(length, nil)
				c.cut = nil
				c.run(healTime, nil)
				for _, n := range large {
					if slices.ContainsFunc(large, func(other *testNode) bool { return other.deathsOf(n) > 0 }) {
						t.Errorf("%s was shown as dead by its own side", n.cfg.ID)
					}
				}
				for _, n := range small {
					wasDead := !slices.ContainsFunc(large, func(other *testNode) bool { return other.deathsOf(n) == 0 })
					if wasDead && n.deathsOf(n) == 0 {
						t.Errorf("%s has not learned of its death", n.cfg.ID)
					}
				}
			})
		}
	}
}

func TestSideWithANarrowLeadProbesAllItsMembers(t *testing.T) {
	const size = 16
	for suspects, want := range map[int]int{2: 1, 6: 1, 7: 8, 8: 7, 9: 1} {
		s := newDetectorBench(t, size)
		for _, e := range s.members[1:][:suspects] {
			accuse(t, s.table, e, s.members[size-1].Key())
		}
		s.detector.sweep.isWanted = true
		s.detector.stepSweep()
		if got := countFunc(s.members[1+suspects:], s.prober.isPending); got != want {
			t.Errorf("with %d suspects, the sweep begins with %d probes, want %d", suspects, got, want)
		}
	}
}

func TestClaimOfAMemberThatWasMissingKillsNobody(t *testing.T) {
	for _, wasMissing := range []bool{false, true} {
		c := formed(t, 5301, 6, nil)
		victim, claimant := c.nodes[0], c.nodes[1]
		if c.run(5*time.Second, nil); wasMissing {
			c.crash(claimant)
			c.run(detectTime, nil)
		}
		verdict := falseVerdict(victim)
		verdict.GoneSeconds = 1
		c.hearsay(victim, claimant, verdict)
		if c.run(pendingTime, nil); (victim.deathsOf(victim) == 0) != wasMissing {
			t.Errorf("claimant was missing: %v; %d deaths", wasMissing, victim.deathsOf(victim))
		}
	}
}

// In a large or young cluster, a node has not heard the members behind its successor, and probes only one such member in a period.
func TestUntrustedSuccessorIsProbedAsSoonAsAllowed(t *testing.T) {
	for name, passOver := range map[string]func(*detectorBench){
		"after a greeting": func(s *detectorBench) { s.prober.testSuccessor() },
		"after a sweep":    func(s *detectorBench) { s.detector.sweep.isWanted = true; s.detector.stepSweep() },
	} {
		s := newDetectorBench(t, 1)
		for i := range 200 {
			merge(t, s.table, fmt.Sprint("unheard", i), nil)
		}
		s.table.BeginDistrust()
		successor := s.livePeer(s.detector.unsuspectedSuccessors()[0])
		s.prober.nextUntrustedProbeAt = s.afterPeriods(1)
		if passOver(s); s.prober.isPending(successor) {
			t.Errorf("%s, it is probed too early", name)
		}
		s.begin(s.afterPeriods(1))
		if s.prober.probeNext(); !s.prober.isPending(successor) || len(s.prober.probes) != 1 {
			t.Errorf("%s, the probes are %+v", name, s.prober.probes)
		}
	}
}
