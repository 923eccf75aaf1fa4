package placement

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// randomMembers returns members with random IDs, weights up to a limit and one of some
// zones, sorted by ID.
func randomMembers(random *rand.Rand, count, maxWeight, zones int) []Member {
	members := make([]Member, count)
	for i := range members {
		members[i] = Member{
			ID: fmt.Sprintf("n%03d-%x", i, random.Uint32()), Zone: fmt.Sprint("z", random.IntN(zones)), Weight: 1 + random.IntN(maxWeight),
		}
	}
	return members
}

// greedy computes the owners in the simple way that the comment of assignment describes.
func greedy(members []Member, shards, copies int) [][]int32 {
	type pair struct {
		distance      uint64
		member, shard int
	}
	var pairs []pair
	for i, m := range members {
		p := newRanking(m, shards)
		for rank := range p.ranks() {
			if shard := p.shard(rank); shard < shards {
				pairs = append(pairs, pair{p.distance(rank), i, shard})
			}
		}
	}
	slices.SortFunc(pairs, func(a, b pair) int {
		return cmp.Or(cmp.Compare(a.distance, b.distance), cmp.Compare(a.member, b.member), cmp.Compare(a.shard, b.shard))
	})
	owners, held := make([][]int32, shards), make([]int, len(members))
	owns := func(shard, member int) bool { return slices.Contains(owners[shard], int32(member)) }
	for round := range min(copies, len(members)) {
		zoneOf := func(member int) string {
			if round == 0 {
				return ""
			}
			return members[member].Zone
		}
		wanted, copiesIn, weightOf := make([]*string, shards), map[string]int{}, map[string]int{}
		for _, firstTry := range []bool{true, false} {
			for _, p := range pairs {
				hasZone := slices.ContainsFunc(owners[p.shard], func(o int32) bool { return members[o].Zone == members[p.member].Zone })
				if wanted[p.shard] == nil && !owns(p.shard, p.member) && !(firstTry && hasZone) {
					zone := zoneOf(p.member)
					wanted[p.shard] = &zone
					copiesIn[zone]++
				}
			}
		}
		for i, m := range members {
			copiesIn[zoneOf(i)] += held[i]
			weightOf[zoneOf(i)] += m.Weight
		}
		room := make([]int, len(members))
		for i, m := range members {
			p, zone := newRanking(m, shards), zoneOf(i)
			room[i] = p.capacity(copiesIn[zone], m.Weight, weightOf[zone])
		}
		for _, firstTry := range []bool{true, false} {
			for _, p := range pairs {
				if len(owners[p.shard]) == round && zoneOf(p.member) == *wanted[p.shard] && !owns(p.shard, p.member) &&
					(!firstTry || held[p.member] < room[p.member]) {
					owners[p.shard] = append(owners[p.shard], int32(p.member))
					held[p.member]++
				}
			}
		}
	}
	return owners
}

func TestAssignEqualsGreedyAssignment(t *testing.T) {
	testenv.Slow(t)
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(testenv.Seed(seed), 1))
		members := randomMembers(random, random.IntN(31), 1+random.IntN(maxWeight), 1+random.IntN(4))
		shards, copies := 1+random.IntN(200), 1+random.IntN(5)
		if got, want := assign(members, shards, copies), greedy(members, shards, copies); !slices.EqualFunc(got, want, slices.Equal) {
			t.Fatalf("seed %d: %d shards, %d copies, %d members: got %v, want %v", seed, shards, copies, len(members), got, want)
		}
	}
}
