package membership

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"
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

// The seed knows nobody, so it starts alone, and the isolated node finds it.
func TestSeedThatRestartsBesideAnIsolatedNodeKeepsTheOtherSide(t *testing.T) {
	c := formed(t, 4810, 5, nil)
	c.run(10*period, nil)
	c.cut = splitOff(addressOf(0), addressOf(4))
	c.crash(c.nodes[0])
	c.run(time.Minute, nil)
	cfg := c.config(0)
	cfg.Seed[0] = c.rng.Uint64()
	seed := c.start(cfg)
	c.run(time.Minute, nil)
	if v := seed.View(); v.Freshness != FreshnessStale || v.LastGood().Len() != 5 {
		t.Errorf("the view is %v, and the last good one has %d members", v.Freshness, v.LastGood().Len())
	}
}

// The restarted seed has seen no member die, and must still not claim that users have seen the deaths of the larger side.
func TestNewcomerOnTheSmallerSideCausesNoDeathsAtTheHeal(t *testing.T) {
	for _, small := range []int{1, 2} {
		for _, lasts := range []time.Duration{time.Minute, 2 * recentPeriods * period} {
			c := formed(t, 4812, 8, nil)
			c.run(10*period, nil)
			larger := slices.Clone(c.nodes[small+1:])
			c.cut = splitOff(addressOf(0), addressOf(1), addressOf(small))
			c.crash(c.nodes[0])
			c.run(lasts, nil)
			cfg := c.config(0)
			cfg.Seed[0] = c.rng.Uint64()
			c.start(cfg, addressOf(1))
			c.run(time.Minute, nil)
			c.cut = nil
			c.within(2*time.Minute, "all are Up", func() bool {
				for _, n := range larger {
					if !larger[0].View().status(n.cfg.ID).Live() {
						t.Fatalf("%d members were away for %v: the larger side shows %s as dead", small, lasts, n.cfg.ID)
					}
				}
				return c.allSee(8, StatusUp)
			})
		}
	}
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
