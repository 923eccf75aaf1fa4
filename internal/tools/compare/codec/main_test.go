package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The program also checks that the codecs agree about the inputs.
func TestGossipIsMeasuredWithoutOtherSchemas(t *testing.T) {
	testenv.Long(t)
	t.Chdir("..")
	subjects, err := findSubjects(*checkout, "")
	if err != nil {
		t.Fatal(err)
	}
	program, err := build(t.Context(), t.TempDir(), *checkout, subjects)
	if err != nil {
		t.Fatal(err)
	}
	output, err := exec.CommandContext(t.Context(), program, "-rounds=1", "-each=1ms", "-bars=false").CombinedOutput()
	if rows := strings.Count(string(output), "\n| Gossip, "); err != nil || rows != 8 {
		t.Errorf("got %d rows and %v, want four operations on two inputs:\n%s", rows, err, output)
	}
}

func TestMissingSchemaNamesItsProject(t *testing.T) {
	_, err := findSubjects(*checkout, t.TempDir())
	if want := "git clone https://github.com/open-telemetry/opentelemetry-proto"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want the advice %q", err, want)
	}
}
