package placementtest_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func (h *holders) shuffled() []*sim.Node {
	nodes := slices.Clone(h.Nodes())
	h.Rand().Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

// Members leave or crash, in order or together, and some start again on both sides of a split.
func TestRestartsIntoSplitsNeverCauseTwoHolders(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 10**seedCount, func(t *testing.T, seed uint64) {
		nodes := 2 + int(seed%6)
		h := openHolders(t, sim.Options{
			Nodes: nodes, SeedNodes: nodes, Seed: seed, Config: func(int) hearsay.Config { return hearsay.Config{StateFile: "state"} },
		})
		random := h.Rand()
		hasBegunLeave := map[*sim.Node]bool{}
		for range 4 {
			nodes := h.shuffled()
			if random.IntN(2) == 0 {
				nodes = nodes[:1+random.IntN(len(nodes))]
			}
			longestGap := []time.Duration{1, 5 * time.Millisecond, 300 * time.Millisecond, 4 * time.Second}[random.IntN(4)]
			crashes := []float64{0, 0, 0.3, 1}[random.IntN(4)]
			for _, n := range nodes {
				if random.Float64() < crashes {
					n.Crash()
				} else {
					hasBegunLeave[n] = true
					n.Leave()
				}
				h.run(time.Duration(random.Int64N(int64(longestGap))))
			}
			h.run(time.Duration(random.Int64N(int64(10 * time.Second))))
			h.Split(h.shuffled()[:1+random.IntN(len(h.Nodes())-1)])
			for _, n := range h.shuffled() {
				if random.IntN(4) > 0 && !n.Running() {
					delete(hasBegunLeave, n)
					n.Start()
				}
			}
			h.run(30 * time.Second)
			if random.IntN(2) == 0 {
				h.Heal()
				h.run(time.Duration(random.Int64N(int64(20 * time.Second))))
			}
		}
		h.Heal()
		isLeaving := func(n *sim.Node) bool { return hasBegunLeave[n] && n.Running() }
		h.await(time.Minute, func() bool { return !slices.ContainsFunc(h.Nodes(), isLeaving) }) // Start would do nothing
		for _, n := range h.Nodes() {
			n.Start()
		}
		h.await(3*time.Minute, func() bool { return h.Agreed() && h.areAllHeld() })
	})
}
