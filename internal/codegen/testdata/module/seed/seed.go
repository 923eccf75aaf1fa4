// Package seed shifts the seeds of the tests in this module, which cannot import hearsay's internal
// packages.
package seed

import (
	"cmp"
	"os"
	"strconv"
	"testing"
)

// Shifted returns base plus the value of TEST_SEED_SHIFT. A test that fails shows it.
func Shifted(t testing.TB, base uint64) uint64 {
	t.Helper()
	shift, err := strconv.ParseUint(cmp.Or(os.Getenv("TEST_SEED_SHIFT"), "0"), 10, 64)
	if err != nil {
		t.Fatalf("TEST_SEED_SHIFT: %v", err)
	}
	t.Logf("seed %d, with TEST_SEED_SHIFT=%d", base+shift, shift)
	return base + shift
}
