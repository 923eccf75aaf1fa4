//go:build unix

package rusage_test

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
)

func TestSelfMeasuresCPUTimeAndMemory(t *testing.T) {
	before := rusage.CPU()
	for sum := 0; rusage.CPU() == before; sum++ { // the unit is 1 µs
		if sum < 0 {
			t.Fatal("the CPU time does not increase")
		}
	}
	if _, memory := rusage.Self(); memory < 1<<20 {
		t.Errorf("%d bytes of memory, want at least 1 MiB", memory)
	}
}
