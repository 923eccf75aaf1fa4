package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestOversizedImportStaysWithinTheAdvisedLimit(t *testing.T) {
	testenv.Long(t)
	if testenv.HasRaceDetector {
		testenv.NotApplicable(t, "the race detector multiplies the resident memory")
	}
	const limitKiB = 128 << 10
	t.Setenv("GOMEMLIMIT", "96MiB") // what the agent sets under that limit
	a := spawn(t, "a", socketIn(t, "a"), "-kv", ephemeralKV, "-kv-memory", "32MiB")
	var lines []byte
	for key := range 600_000 {
		lines = fmt.Appendf(lines, `{"key":"%d","value":"v"}`+"\n", key)
	}
	input := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(input, lines, 0o600); err != nil {
		t.Fatal(err)
	}
	thisHost().requireFailure(t, exitFailure, "is full", "kv", "import", input, "-admin", a.address, "-timeout", hung)

	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.id))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var peakKiB int
	if _, err := fmt.Sscan(rest, &peakKiB); err != nil || peakKiB > limitKiB {
		t.Errorf("the agent has had %d of %d KiB resident: %v", peakKiB, limitKiB, err)
	}
}
