package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The program also checks that the codecs agree about the inputs.
func TestGossipIsMeasured(t *testing.T) {
	testenv.Long(t)
	t.Chdir("..")
	program, err := build(t.Context(), t.TempDir(), *checkout)
	if err != nil {
		t.Fatal(err)
	}
	output, err := exec.CommandContext(t.Context(), program, "-rounds=1", "-each=1ms", "-bars=false").CombinedOutput()
	if rows := strings.Count(string(output), "\n| Gossip, "); err != nil || rows != 8 {
		t.Errorf("got %d rows and %v, want four operations on two inputs:\n%s", rows, err, output)
	}
}
