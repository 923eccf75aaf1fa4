package sim_test

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestSeedsFindRareStates(t *testing.T) {
	const count, splitAt = 20, 18 * time.Second
	overlap := sim.Sometimes("a crash during a split")
	sim.Seeds(t, count, func(t *testing.T, seed uint64) {
		t.Parallel()
		c := newCluster(t, sim.Options{Nodes: 3, Seed: seed, Converged: true})
		crashAt := time.Duration(seed%count) * time.Second // only the last two are during the split
		c.At(splitAt, func() { c.Split(c.Nodes()[:1], c.Nodes()[1:]) })
		c.At(crashAt, c.Node("n2").Crash)
		if crashAt >= splitAt {
			overlap.Reach(seed)
		}
		if err := c.Run(30 * time.Second); err != nil {
			t.Fatal(err)
		}
	}, overlap)
}

func TestVariableShiftsTheSeeds(t *testing.T) {
	for shift, want := range map[string][]uint64{
		"":                     {0, 1, 2},
		"1000":                 {1000, 1001, 1002},
		"18446744073709551615": {math.MaxUint64, 0, 1},
	} {
		t.Run("by "+shift, func(t *testing.T) {
			t.Setenv(testenv.ShiftVariable, shift)
			var seeds []uint64
			last := sim.Sometimes("the last seed")
			sim.Seeds(t, len(want), func(t *testing.T, seed uint64) {
				if seeds = append(seeds, seed); len(seeds) == len(want) {
					last.Reach(seed)
				}
				if !strings.HasSuffix(t.Name(), fmt.Sprint("/seed", seed)) {
					t.Errorf("the name of the test does not end in its seed %d", seed)
				}
			}, last)
			if !slices.Equal(seeds, want) {
				t.Errorf("the seeds are %v, want %v", seeds, want)
			}
		})
	}
}

var failingSeeds = flag.Int("failing-seeds", 1, "the number of seeds in the process of TestSeedsReportsFailures")

// The test runs itself in a process with failing seeds.
func TestSeedsReportsFailures(t *testing.T) {
	testenv.Long(t)
	if os.Getenv("SIM_SEEDS_FAIL") != "" {
		never := sim.Sometimes("the moon is blue")
		t.Run("one", func(t *testing.T) {
			sim.Seeds(t, *failingSeeds, func(t *testing.T, seed uint64) {
				if seed%1000 == 1 {
					t.Error("broken")
				}
			}, never)
		})
		t.Run("goal", func(t *testing.T) { sim.Seeds(t, 3, func(*testing.T, uint64) {}, never) })
		return
	}
	wantFailure := func(shift, pattern string, texts ...string) {
		t.Helper()
		command := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+pattern, "-failing-seeds=3")
		command.Env = append(os.Environ(), "SIM_SEEDS_FAIL=1", testenv.ShiftVariable+"="+shift)
		out, err := command.CombinedOutput()
		if err == nil {
			t.Errorf("the tests %s have passed with the shift %q", pattern, shift)
		}
		for _, want := range texts {
			if strings.Count(string(out), want) != 1 {
				t.Errorf("the output does not contain %q once:\n%s", want, out)
			}
		}
	}
	for _, c := range []struct{ shift, setting, pattern string }{
		{"", "", "^TestSeedsReportsFailures/one/seed1$"},
		{"7000", "TEST_SEED_SHIFT=7000 ", "^TestSeedsReportsFailures/one/seed7001$"},
	} {
		repeat := "repeat with: " + c.setting + "go test github.com/hearsay-gossip/hearsay/sim -run '" + c.pattern + "' -count=1 -failing-seeds='3'"
		wantFailure(c.shift, "^TestSeedsReportsFailures$", repeat, `none of 3 seeds reached the goal "the moon is blue"`)
		wantFailure(c.shift, c.pattern, repeat)
	}
}

func TestFailureShowsTheLastEvents(t *testing.T) {
	c := newCluster(t, sim.Options{Nodes: 3, Seed: testenv.Seed(4), Converged: true})
	c.At(10*time.Second, c.Node("n1").Crash)
	c.Always("three nodes run", func() error {
		if !c.Node("n1").Running() {
			return errors.New("n1 does not run")
		}
		return nil
	})
	err := c.Run(time.Minute)
	var failure *sim.Failure
	if !errors.As(err, &failure) || len(failure.Events) == 0 || !strings.HasSuffix(err.Error(), "10.000000000 n1 ended by crash") {
		t.Errorf("the error is %v", err)
	}
}
