package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// spread measures a placement with random members.
type spread struct {
	// busiest is the greatest number of first owners per member, relative to its share.
	busiest float64
	// unrounded is the same without the one shard that rounding can add.
	unrounded float64
	// moved and had are the numbers of shards with another first owner after a leave, and of
	// the shards of the leaving member.
	moved, had int
}

// measure returns the spread over some seeds. The greatest weight is up to maxWeight times the
// least one.
func measure(members, shards, maxWeight, seeds int, first uint64) (s spread) {
	for seed := range uint64(seeds) {
		random := rand.New(rand.NewPCG(first+seed, uint64(members)))
		all := randomMembers(random, members, 1, 1)
		total := 0
		for i := range all {
			all[i].Weight = 100 + random.IntN(100*maxWeight-99)
			total += all[i].Weight
		}
		before, after := newTable(shards, 1, all, nil), newTable(shards, 1, slices.Delete(slices.Clone(all), 0, 1), nil)
		count := map[string]int{}
		for shard := range shards {
			owner := before.OwnersOf(shard)[0]
			count[owner]++
			if owner != after.OwnersOf(shard)[0] {
				s.moved++
			}
		}
		s.had += count[all[0].ID]
		for _, m := range all {
			s.unrounded = max(s.unrounded, float64(count[m.ID]-1)*float64(total)/float64(shards*m.Weight))
			s.busiest = max(s.busiest, float64(count[m.ID])*float64(total)/float64(shards*m.Weight))
		}
	}
	return s
}

func TestLoadIsBalanced(t *testing.T) {
	testenv.Slow(t)
	checkSpread(t, testenv.Seed(0), false)
}

// tableSeed is the first seed of the table that the test logs.
const tableSeed = 0

// The moves are means, so they need all seeds.
func TestLoadIsBalancedAndLeaveMovesFewShards(t *testing.T) {
	testenv.Long(t)
	checkSpread(t, tableSeed, true)
}

// docs/benchmarks/data.md names this test as the way to measure the balance.
func checkSpread(t *testing.T, firstSeed uint64, hasAllSeeds bool) {
	for _, c := range []struct {
		members, shards, maxWeight, seeds int
		busiest, moves                    float64
	}{
		{10, 4096, 1, 50, 1.06, 1.05}, {30, 4096, 1, 50, 1.06, 1.1}, {50, 4096, 1, 50, 1.06, 1.2},
		{100, 4096, 1, 30, 1.08, 1.7}, {100, 16384, 1, 20, 1.06, 1.2},
		{300, 4096, 1, 30, 1.1, 2.6}, {300, 65536, 1, 5, 1.06, 1.2},

		{3, 4096, 4, 50, 1.06, 1.2}, {10, 4096, 4, 50, 1.06, 1.2}, {30, 4096, 4, 50, 1.08, 1.2},
		{50, 8192, 4, 30, 1.08, 1.2}, {100, 16384, 4, 20, 1.06, 1.2}, {300, 65536, 4, 5, 1.06, 1.2},
	} {
		t.Run(fmt.Sprintf("%d members, %d shards, weights 1 to %d", c.members, c.shards, c.maxWeight), func(t *testing.T) {
			if !hasAllSeeds {
				c.seeds = max(1, c.seeds/10)
			}
			s := measure(c.members, c.shards, c.maxWeight, c.seeds, firstSeed)
			moves := float64(s.moved) / float64(s.had)
			t.Logf("seeds from %d: the busiest member has %.3f of its share; a leave moves %.2f of its shards", firstSeed, s.busiest, moves)
			if s.unrounded > 1.05 {
				t.Error("want at most 5 % above the share, rounded up")
			}
			if hasAllSeeds && (s.busiest > c.busiest || moves > c.moves) {
				t.Errorf("want at most %.2f and %.2f", c.busiest, c.moves)
			}
		})
	}
}

func TestCopiesAreBalancedInDifferentZones(t *testing.T) {
	testenv.Slow(t)
	const shards, copies = 8192, 3
	for seed := range uint64(10) {
		members := randomMembers(rand.New(rand.NewPCG(testenv.Seed(seed), 3)), 30, 1, 4)
		zoneOf, size := map[string]string{}, map[string]int{}
		for _, m := range members {
			zoneOf[m.ID] = m.Zone
			size[m.Zone]++
		}
		table := newTable(shards, copies, members, nil)
		held, inZone := map[string]int{}, map[string]int{}
		for shard := range shards {
			zones := map[string]bool{}
			for _, owner := range table.OwnersOf(shard) {
				zones[zoneOf[owner]] = true
				held[owner]++
				inZone[zoneOf[owner]]++
			}
			if len(zones) != copies {
				t.Fatalf("seed %d: the copies of shard %d are in %d zones: %q", seed, shard, len(zones), table.OwnersOf(shard))
			}
		}
		for id, count := range held {
			mean := float64(inZone[zoneOf[id]]) / float64(size[zoneOf[id]])
			if load := float64(count) / mean; load > 1.06 {
				t.Errorf("seed %d: %s has %.3f of the mean of its zone", seed, id, load)
			}
		}
	}
}
