package shardedtest_test

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
)

var (
	seeds     = flag.Uint64("seeds", 40, "the number of seeds of TestManySeeds, for each number of copies")
	firstSeed = flag.Uint64("first-seed", 100, "the first seed of TestManySeeds")
	showsLog  = flag.Bool("log", false, "print the events of each simulation")
)

func TestFewSeeds(t *testing.T) { checkSeeds(t, 0, testenv.Size[uint64](1, 4)) }

func TestManySeeds(t *testing.T) {
	testenv.Long(t)
	checkSeeds(t, *firstSeed, *seeds)
}

// checkSeeds runs some seeds with one, two and three copies.
func checkSeeds(t *testing.T, first, count uint64) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // a run keeps only a few MiB
	for copies := 1; copies <= 3; copies++ {
		t.Run(fmt.Sprint("copies", copies), func(t *testing.T) {
			var sum shardedtest.Summary
			for i := range count {
				seed := testenv.Seed(first + i)
				options := shardedtest.Options{Seed: seed, Copies: copies, Start: variantOf(seed).start}
				if *showsLog {
					options.Log = os.Stdout
				}
				s, err := shardedtest.Run(options)
				if err != nil {
					t.Errorf("%v\n%+v; repeat with: TEST_LONG=1 go test ./placement/sharded/shardedtest -run ManySeeds/copies%d -seeds 1 -first-seed %d",
						err, variantOf(seed), copies, seed)
				}
				sum = add(sum, s)
			}
			t.Logf("%d seeds: %+v", count, sum)
			if count >= 40 && (sum.Excused > sum.Confirmed/5 || sum.Confirmed < sum.Operations/2) {
				t.Errorf("too few operations were judged: %+v", sum)
			}
		})
	}
}

func add(a, b shardedtest.Summary) shardedtest.Summary {
	return shardedtest.Summary{
		Operations: a.Operations + b.Operations, Confirmed: a.Confirmed + b.Confirmed, Excused: a.Excused + b.Excused,
		Keys: a.Keys + b.Keys, ExcusedKeys: a.ExcusedKeys + b.ExcusedKeys, DeviantKeys: a.DeviantKeys + b.DeviantKeys,
	}
}
