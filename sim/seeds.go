package sim

import (
	"flag"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// Seeds runs a test with the seeds 0 to count-1, each as a subtest. Pass the seed to
// [Options].Seed. The subtests may call t.Parallel. A failed one logs the command that reproduces
// it.
//
// The environment variable TEST_SEED_SHIFT adds its number to every seed, so that a nightly job can
// try other seeds than the usual ones. Seeds panics if it is not a whole number from 0 up.
//
// Each goal must be reached with at least one of the seeds. Seeds ignores the goals if the flag
// -run selects only some of them.
func Seeds(t *testing.T, count int, test func(t *testing.T, seed uint64), goals ...*Goal) {
	t.Helper()
	first := testenv.Seed(0)
	hasRun := make([]bool, count)
	for _, goal := range goals {
		goal.firstSeed, goal.isReached = first, make([]bool, count)
	}
	t.Cleanup(func() { // parallel subtests have ended
		if t.Failed() || slices.Contains(hasRun, false) {
			return
		}
		for _, goal := range goals {
			if !slices.Contains(goal.isReached, true) {
				t.Errorf("sim: none of %d seeds reached the goal %q: use more seeds or more faults", count, goal.name)
			}
		}
	})
	for i := range hasRun {
		seed := first + uint64(i)
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			hasRun[i] = true
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("repeat with: %sgo test %s -run '^%s$' -count=1%s", shiftSetting(first), testedPackage(), t.Name(), ownFlags())
				}
			})
			test(t, seed)
		})
	}
}

// shiftSetting returns the words before a command of a shell that shift its seeds. It is empty for
// the shift 0.
func shiftSetting(shift uint64) string {
	if shift == 0 {
		return ""
	}
	return fmt.Sprintf("%s=%d ", testenv.ShiftVariable, shift)
}

// ownFlags returns the given flags that the tests themselves define, as words of a shell. One of them may set the number of seeds.
func ownFlags() (words string) {
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			words += fmt.Sprintf(" -%s='%s'", f.Name, strings.ReplaceAll(f.Value.String(), "'", `'\''`))
		}
	})
	return words
}

// testedPackage returns the import path of the package whose tests are running, so that a
// command works in every folder of the module. It is "." if the path is unknown.
func testedPackage() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "."
	}
	return strings.TrimSuffix(info.Path, ".test") // a package main has no suffix
}

// Goal is a rare state that a test must reach with at least one of its seeds, such as "a member
// crashed during a handover". A test that never reaches it may not find the errors that it is
// for.
type Goal struct {
	name      string
	firstSeed uint64
	// isReached has an element for each seed from firstSeed on, so that parallel tests share no
	// memory.
	isReached []bool
}

// Sometimes returns a goal for [Seeds].
func Sometimes(name string) *Goal { return &Goal{name: name} }

// Reach notes that the test with a seed has reached the goal.
func (g *Goal) Reach(seed uint64) { g.isReached[seed-g.firstSeed] = true }
