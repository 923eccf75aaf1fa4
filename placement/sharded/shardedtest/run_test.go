package shardedtest_test

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
)

var (
	seeds     = flag.Uint64("seeds", 40, "the number of seeds of TestManySeeds, for each profile")
	firstSeed = flag.Uint64("first-seed", 100, "the first seed of TestManySeeds")
	showsLog  = flag.Bool("log", false, "print the events of each simulation")
)

func TestFewSeeds(t *testing.T) { checkSeeds(t, 0, testenv.Size[uint64](1, 4)) }

func TestManySeeds(t *testing.T) {
	testenv.Long(t)
	checkSeeds(t, *firstSeed, *seeds)
}

// profile is a way to configure the service.
type profile struct {
	name    string
	options func(seed uint64) shardedtest.Options
}

var profiles = []profile{
	{"defaults", func(seed uint64) shardedtest.Options {
		return shardedtest.Options{Seed: seed, Copies: 3, Start: func(m *shardedtest.Member) (shardedtest.Client, error) {
			m.Config.Placement, m.Config.Cache = placement.Config{Shards: m.Config.Placement.Shards}, false
			return variantOf(seed).start(m)
		}}
	}},
	{"fewer-copies", func(seed uint64) shardedtest.Options {
		return shardedtest.Options{Seed: seed, Copies: 1 + int(seed/4%2), Start: func(m *shardedtest.Member) (shardedtest.Client, error) {
			m.Config.Cache = false
			return variantOf(seed).start(m)
		}}
	}},
	{"cache", func(seed uint64) shardedtest.Options {
		return shardedtest.Options{Seed: seed, Start: func(m *shardedtest.Member) (shardedtest.Client, error) {
			m.Config.Cache = true
			return variant{isTyped: variantOf(seed).isTyped}.start(m)
		}}
	}},
}

// checkSeeds runs some seeds with each profile.
func checkSeeds(t *testing.T, first, count uint64) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // a run keeps only a few MiB
	for _, p := range profiles {
		t.Run(p.name, func(t *testing.T) {
			var sum shardedtest.Summary
			for i := range count {
				seed := testenv.Seed(first + i)
				s, err := p.run(seed)
				if err != nil {
					t.Errorf("%v\nrepeat with: TEST_LONG=1 go test ./placement/sharded/shardedtest -run ManySeeds/%s -seeds 1 -first-seed %d",
						err, p.name, seed)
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

func (p profile) run(seed uint64) (shardedtest.Summary, error) {
	options := p.options(seed)
	if *showsLog {
		options.Log = os.Stdout
	}
	s, err := shardedtest.Run(options)
	if err == nil && p.name == "defaults" && variantOf(seed).isDurable && s.ExcusedKeys > 0 {
		err = fmt.Errorf("seed %d: a run destroys at most one disk, which excuses nothing: %+v", seed, s)
	}
	return s, err
}

func add(a, b shardedtest.Summary) shardedtest.Summary {
	return shardedtest.Summary{
		Operations: a.Operations + b.Operations, Confirmed: a.Confirmed + b.Confirmed, Excused: a.Excused + b.Excused,
		Keys: a.Keys + b.Keys, ExcusedKeys: a.ExcusedKeys + b.ExcusedKeys, DeviantKeys: a.DeviantKeys + b.DeviantKeys,
	}
}
