// Package cached has a test for each kind of input, for the test of the cache of go test.
package cached

import (
	"os/exec"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestComputes(t *testing.T) { testenv.Long(t) }

func TestStartsAProcess(t *testing.T) {
	testenv.Long(t)
	if err := exec.Command("go", "version").Run(); err != nil {
		t.Fatal(err)
	}
}

func TestEndsAProcessLate(t *testing.T) {
	testenv.Long(t)
	command := exec.Command("go", "version")
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = command.Wait() })
}

func TestLacksAProgram(t *testing.T) { testenv.Unavailable(t, "a program is missing") }

func TestReadsAnotherModule(*testing.T) { testenv.Uncached() }
