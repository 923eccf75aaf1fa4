package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// requireGone fails if one of the viewers shows one of the dead as live.
func requireGone(t *testing.T, dead []*testNode, viewers ...*testNode) {
	t.Helper()
	for _, viewer := range viewers {
		for _, n := range dead {
			if status := viewer.View().status(n.cfg.ID); status.Live() {
				t.Fatalf("%s shows %s as %v", viewer.cfg.ID, n.cfg.ID, status)
			}
		}
	}
}

func TestMergeWithASurvivorBringsNoDeadBack(t *testing.T) {
	for _, otherSize := range []int{1, 2} {
		for _, asker := range []string{"survivor", "other", "both"} {
			t.Run(fmt.Sprint(asker, "/", otherSize), func(t *testing.T) {
				c, last := survivor(t, 3)
				other := c.start(c.config(3))
				if otherSize == 2 {
					c.start(c.config(4), other.at)
				}
				c.run(10*period+time.Duration(c.rng.Int64N(int64(period))), nil)

				var requests []*JoinRequest
				if asker != "other" {
					requests = append(requests, c.requestJoin(last, other.at))
				}
				if asker != "survivor" {
					requests = append(requests, c.requestJoin(other, last.at))
				}
				c.within(2*period, "the clusters are merged", func() bool {
					requireGone(t, c.nodes[1:3], last, other)
					if last.View().status(other.cfg.ID) == StatusDead {
						t.Fatal("the new member is shown as dead")
					}
					isOpen := slices.ContainsFunc(requests, func(r *JoinRequest) bool { return !r.Done() })
					return !isOpen && c.allSee(1+otherSize, StatusUp)
				})
				c.run(3*period, nil)
				for _, n := range c.up() {
					if n.table.Self().Incarnation() > 0 {
						t.Errorf("%s had to refute an accusation", n.cfg.ID)
					}
				}
			})
		}
	}
}

// splitOff cuts some addresses off from all others.
func splitOff(side ...netip.AddrPort) func(from, to netip.AddrPort) bool {
	return func(from, to netip.AddrPort) bool { return slices.Contains(side, from) != slices.Contains(side, to) }
}

// splitWithCrashedSeed returns five nodes, of which the seed has crashed. The last one is isolated, and only reaches the seed's host.
func splitWithCrashedSeed(t *testing.T, seed uint64) (c *cluster, isolated *testNode, otherSide []*testNode) {
	t.Helper()
	c = formed(t, seed, 5, nil)
	c.run(10*period, nil)
	c.cut = splitOff(addressOf(0), addressOf(4))
	c.crash(c.nodes[0])
	c.run(time.Minute, nil)
	return c, c.nodes[4], slices.Clone(c.nodes[1:4])
}

func (c *cluster) restartSeed(seeds ...netip.AddrPort) *testNode {
	cfg := c.config(0)
	cfg.Seed[0] = c.rng.Uint64()
	return c.start(cfg, seeds...)
}

// healWithoutDeaths ends a split, and fails if the larger side then shows one of its own members as dead.
func (c *cluster) healWithoutDeaths(larger []*testNode) {
	c.t.Helper()
	c.cut = nil
	c.within(2*time.Minute, "all are Up", func() bool {
		for _, n := range larger {
			if !larger[0].View().status(n.cfg.ID).Live() {
				c.t.Fatalf("the larger side shows %s as dead", n.cfg.ID)
			}
		}
		return c.allSee(len(c.up()), StatusUp)
	})
}

func TestNodeThatStartsBesideAnIsolatedOneStaysPending(t *testing.T) {
	for name, seeds := range map[string][]netip.AddrPort{"is found": nil, "joins": {addressOf(4)}} {
		t.Run(name, func(t *testing.T) {
			c, isolated, otherSide := splitWithCrashedSeed(t, 4810)
			seed := c.restartSeed(seeds...)
			c.run(2*recentPeriods*period, func() bool {
				requireGone(t, otherSide, seed, isolated)
				if a, b := seed.View().Freshness, isolated.View().Freshness; a != FreshnessPending || b != FreshnessStale {
					t.Fatalf("the views are %v and %v", a, b)
				}
				return false
			})
			if seed.View().Len() != 2 || isolated.View().LastGood().Len() != 5 {
				t.Errorf("the seed has %d members, and the other's last good view %d", seed.View().Len(), isolated.View().LastGood().Len())
			}
			c.healWithoutDeaths(otherSide)
			c.within(time.Minute, "the seed is current", func() bool { return seed.View().Freshness == FreshnessCurrent })
		})
	}
}

// The isolated node asks its seed in each period, and so can reach it at any moment of its join.
func TestJoiningSeedGetsNoUnverifiedMembers(t *testing.T) {
	for delay := time.Duration(0); delay < period; delay += period / 8 {
		c, isolated, otherSide := splitWithCrashedSeed(t, 4810)
		c.run(delay, nil)
		seed := c.restartSeed(isolated.at)
		c.within(5*period, "the seed has joined", func() bool {
			requireGone(t, otherSide, seed, isolated)
			return seed.View().status(seed.cfg.ID) == StatusUp
		})
	}
}

func TestSeedThatWasFoundWaitsForTheMerge(t *testing.T) {
	c, _, _ := splitWithCrashedSeed(t, 4810)
	split := c.cut
	c.cut = func(from, to netip.AddrPort) bool { return split(from, to) || from == addressOf(0) }
	c.alter = func(to netip.AddrPort, env *hearsayv1.Envelope) {
		if to == addressOf(0) {
			env.Delta = nil // as if only probes arrived
		}
	}
	seed := c.restartSeed()
	isCurrent := func() bool { return seed.View().Freshness == FreshnessCurrent }
	if c.run(time.Minute, isCurrent) {
		t.Fatal("the seed is current while its answers are lost")
	}
	if seed.AcceptView(c.now); !c.run(2*foundingPeriods*period, isCurrent) {
		t.Error("an operator cannot end the wait")
	}
}

// The seed knows nobody, and is current before the isolated node finds it.
func TestSeedThatRestartsBesideAnIsolatedNodeKeepsTheOtherSide(t *testing.T) {
	c, isolated, otherSide := splitWithCrashedSeed(t, 4810)
	split, alone := c.cut, splitOff(addressOf(0))
	c.cut = func(from, to netip.AddrPort) bool { return split(from, to) || alone(from, to) }
	seed := c.restartSeed()
	c.within(time.Minute, "the seed is current", func() bool { return seed.View().Freshness == FreshnessCurrent })
	c.cut = split
	c.run(time.Minute, func() bool {
		requireGone(t, otherSide, isolated)
		return false
	})
	if v := seed.View(); v.Freshness != FreshnessStale || v.LastGood().Len() != 5 {
		t.Errorf("the view is %v, and the last good one has %d members", v.Freshness, v.LastGood().Len())
	}
}

// Such a seed is current from its start.
func TestSeedThatRestartsOnLoopbackBringsNoDeadBack(t *testing.T) {
	c := newCluster(t, 4813)
	start := func(index int, seeds ...netip.AddrPort) *testNode {
		cfg := c.config(index)
		cfg.Seed[0] = c.rng.Uint64()
		cfg.Endpoints[0].Address = netip.MustParseAddrPort(fmt.Sprint("127.0.0.1:", 7001+index))
		return c.start(cfg, seeds...)
	}
	seed := start(0)
	dead, last := start(1, seed.at), start(2, seed.at)
	c.run(10*period, nil)
	c.crash(seed)
	c.crash(dead)
	c.run(time.Minute, nil)
	seed = start(0)
	c.within(time.Minute, "both are Up and current", func() bool {
		requireGone(t, []*testNode{dead}, seed, last)
		return c.allSee(2, StatusUp) && last.View().Freshness == FreshnessCurrent
	})
}

// The restarted seed has seen no member die, and must still not claim that users have seen the deaths of the larger side.
func TestNewcomerOnTheSmallerSideCausesNoDeathsAtTheHeal(t *testing.T) {
	testenv.Slow(t)
	for _, small := range []int{1, 2} {
		for _, lasts := range []time.Duration{time.Minute, 2 * recentPeriods * period} {
			c := formed(t, 4812, 8, nil)
			c.run(10*period, nil)
			larger := slices.Clone(c.nodes[small+1:])
			c.cut = splitOff(addressOf(0), addressOf(1), addressOf(small))
			c.crash(c.nodes[0])
			c.run(lasts, nil)
			c.restartSeed(addressOf(1))
			c.run(time.Minute, nil)
			t.Logf("%d members were away for %v", small, lasts)
			c.healWithoutDeaths(larger)
		}
	}
}

// It keeps saying that it lacks members.
func TestDeafSurvivorKeepsNoNewClusterPending(t *testing.T) {
	for _, size := range []int{3, 5} {
		c := formed(t, 4815, size, nil)
		c.run(10*period, nil)
		c.cut = func(_, to netip.AddrPort) bool { return to == addressOf(size-1) }
		for _, n := range c.nodes[:size-1] {
			c.crash(n)
		}
		c.run(time.Minute, nil)
		seed := c.restartSeed()
		for i := range size - 2 {
			cfg := c.config(1 + i)
			cfg.Seed[0] = c.rng.Uint64()
			c.start(cfg, seed.at)
		}
		c.within(time.Minute, "the seed is current", func() bool { return seed.View().Freshness == FreshnessCurrent })
	}
}

// The seed can then get the verdicts of one side and the word of an established member of the other.
func TestHealJustAfterTheSeedRestartsCausesNoDeaths(t *testing.T) {
	testenv.Slow(t)
	for run := range uint64(200) {
		c, _, otherSide := splitWithCrashedSeed(t, 4810+run)
		c.run(time.Duration(c.rng.Int64N(int64(period))), nil)
		c.restartSeed()
		c.run(time.Duration(c.rng.Int64N(int64(period))), nil)
		c.healWithoutDeaths(otherSide)
	}
}

// Its view is current, and stays so.
func TestNodeThatMergesWithTheSmallerSideCausesNoDeathsAtTheHeal(t *testing.T) {
	for _, lasts := range []time.Duration{time.Minute, 2 * recentPeriods * period} {
		c, isolated, otherSide := splitWithCrashedSeed(t, 4810)
		c.cut = splitOff(isolated.at, addressOf(5))
		other := c.start(c.config(5))
		c.run(10*period, nil)
		c.requestJoin(other, isolated.at)
		c.run(lasts, nil)
		t.Logf("the split heals after %v", lasts)
		c.healWithoutDeaths(otherSide)
	}
}

// Nobody is left to say that members are lacking, but the state file does.
func TestLastNodeOfTheSmallerSideCausesNoDeathsAtTheHeal(t *testing.T) {
	c, isolated, otherSide := splitWithCrashedSeed(t, 4810)
	seed := c.restartSeed(isolated.at)
	seed.Expect([]string{"node-001", "node-002", "node-003", "node-004"})
	c.run(10*period, nil)
	isolated.Leave(c.now)
	c.run(time.Minute, nil)
	c.crash(isolated)
	c.healWithoutDeaths(otherSide)
}

// The node was only cut off, and a stranger is the first to reach it again.
func TestStrangerCausesNoVerdictOnMembersThatAnswer(t *testing.T) {
	c := formed(t, 4811, 4, nil)
	lone, members := c.nodes[0], slices.Clone(c.nodes[1:])
	stranger := c.start(c.config(4))
	c.start(c.config(5), stranger.at)
	c.cut = splitOff(lone.at)
	c.run(time.Minute, nil)
	c.cut = nil
	c.requestJoin(stranger, lone.at)
	c.within(time.Minute, "all are Up", func() bool {
		for _, n := range members {
			if !lone.table.Lookup(n.key).Live() {
				t.Fatalf("%s was declared dead", n.cfg.ID)
			}
		}
		return c.allSee(6, StatusUp)
	})
}

func TestIsolatedNodeWaitsForTheAnswersOfDistantMembers(t *testing.T) {
	c := formed(t, 4814, 4, nil)
	c.latency = 3 * period / 10
	c.run(time.Minute, nil)
	lone := c.nodes[0]
	c.cut = splitOff(lone.at)
	c.run(time.Minute, nil)
	c.cut = nil
	asker := addressOf(4).Addr()
	lone.begin(c.now)
	if lone.detector.verifyMembers(asker) {
		t.Fatal("the node is not isolated")
	}
	until, _ := lone.partition.AwaitsAnswers(c.now)
	if wait := until.Sub(c.now); wait <= 2*c.latency || wait > period {
		t.Errorf("the node waits %v for answers that take %v", wait, 2*c.latency)
	}
}

func TestNewMemberOnTheHostOfAnIsolatedNodeBringsNoDeadBack(t *testing.T) {
	for _, way := range []string{"joins", "is found"} {
		t.Run(way, func(t *testing.T) {
			c := formed(t, 4816, 4, nil)
			cfg := c.config(4)
			cfg.Endpoints[0].Address = netip.AddrPortFrom(addressOf(0).Addr(), 40_000)
			isolated, otherSide := c.start(cfg, addressOf(0)), slices.Clone(c.nodes[1:4])
			c.run(10*period, nil)
			c.cut = splitOff(addressOf(0), isolated.at)
			c.crash(c.nodes[0])
			c.run(time.Minute, nil)
			var seeds []netip.AddrPort
			if way == "joins" {
				seeds = append(seeds, isolated.at)
			}
			seed := c.restartSeed(seeds...)
			c.run(time.Minute, func() bool {
				requireGone(t, otherSide, seed, isolated)
				if a, b := seed.View().Freshness, isolated.View().Freshness; a != FreshnessPending || b != FreshnessStale {
					t.Fatalf("the views are %v and %v", a, b)
				}
				return false
			})
			if seed.View().Len() != 2 {
				t.Errorf("the seed shows\n%v", seed.View())
			}
			c.healWithoutDeaths(otherSide)
		})
	}
}

// After a minute without an answer, the Joins of a node are about ten periods apart.
func TestNodeThatHasWaitedForLongJoinsASurvivor(t *testing.T) {
	for _, size := range []int{2, 3, 8} {
		c, last := survivor(t, size)
		c.cut = func(from, to netip.AddrPort) bool { return true }
		n := c.start(c.config(size), last.at)
		c.run(time.Minute, nil)
		c.cut = nil
		c.within(seedTime+period/2, "both are Up", func() bool { return c.allSee(2, StatusUp) })
		for _, dead := range c.nodes[1:size] {
			if m, _ := n.View().Get(dead.cfg.ID); m.Status.Live() {
				t.Errorf("%d nodes: the new member shows %s %v", size, m.ID, m.Status)
			}
		}
	}
}
