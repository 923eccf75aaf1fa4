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

// The seed knows nobody, so it starts alone, and the survivor finds it.
func TestRestartedSeedOfASurvivorBringsNoDeadBack(t *testing.T) {
	for _, size := range []int{3, 5} {
		c := formed(t, 4810, size, nil)
		c.run(10*period, nil)
		last, dead := c.nodes[size-1], slices.Clone(c.nodes[1:size-1])
		for _, n := range c.nodes[:size-1] {
			c.crash(n)
		}
		c.run(time.Minute, nil)
		cfg := c.config(0)
		cfg.Seed[0] = c.rng.Uint64()
		seed := c.start(cfg)
		c.within(foundingPeriods*period, "the seed knows the survivor and the dead", func() bool {
			requireGone(t, dead, last, seed)
			lacksOne := slices.ContainsFunc(dead, func(n *testNode) bool { return seed.View().status(n.cfg.ID) != StatusDead })
			return !lacksOne && c.allSee(2, StatusUp)
		})
	}
}

// The node was only cut off, and a stranger is the first to reach it again.
func TestStrangerCausesNoVerdictOnMembersThatAnswer(t *testing.T) {
	c := formed(t, 4811, 4, nil)
	lone, members := c.nodes[0], slices.Clone(c.nodes[1:])
	stranger := c.start(c.config(4))
	c.start(c.config(5), stranger.at)
	c.cut = func(from, to netip.AddrPort) bool { return from == lone.at || to == lone.at }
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
