package membership

import (
	"net/netip"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// Seeds that restart together join each other while their cluster finds them. What one learns from the other is not that cluster.
func TestFirstCurrentViewOfRestartedSeedsHasAllMembersAndTheirState(t *testing.T) {
	for seed := range uint64(200) {
		c := newCluster(t, seed)
		c.configure = func(cfg *Config) { cfg.Partners = seed%2 == 0 }
		start := func(i int) *testNode {
			cfg := c.config(i)
			cfg.Seed[1] += uint64(c.now)
			return c.start(cfg, addressOf(0), addressOf(1))
		}
		seeds, others := []*testNode{start(0), start(1)}, []*testNode{start(2), start(3)}
		for _, n := range others {
			c.write(n, field(1, "", "web"))
		}
		c.within(time.Minute, "the start", func() bool { return c.allSee(4, StatusUp) && c.sameState() })
		c.run(foundingPeriods*period+time.Duration(c.rng.Int64N(int64(period))), nil)

		c.latency = time.Duration(1+c.rng.IntN(100)) * time.Millisecond
		c.loss = float64(seed%3) * 0.05
		c.crash(seeds[0])
		c.crash(seeds[1])
		seeds[0] = start(0)
		c.run(time.Duration(c.rng.Int64N(int64(4*c.latency))), nil)
		seeds[1] = start(1)
		joinsUntil := c.now.Add(time.Duration(c.rng.Int64N(int64(2 * period))))
		c.alter = func(to netip.AddrPort, env *hearsayv1.Envelope) {
			if to == addressOf(0) && c.now < joinsUntil {
				env.Delta = nil // the first seed hears of members before it has their records
			}
		}
		c.within(time.Minute, "both views are current", func() bool {
			current := 0
			for _, n := range seeds {
				if n.View().Freshness != FreshnessCurrent {
					continue
				}
				current++
				for _, other := range others {
					id := other.cfg.ID
					if held := n.StateOf(id); !n.View().status(id).Live() || held == nil || held.ContiguousVersion() == 0 {
						t.Fatalf("seed %d: %s is current without %s (%v), or without its state", seed, n.cfg.ID, id, n.View().status(id))
					}
				}
			}
			return current == len(seeds)
		})
	}
}
