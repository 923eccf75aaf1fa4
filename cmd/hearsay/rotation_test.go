package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestEachPrintedStepOfRotationCanBeRepeated(t *testing.T) {
	t.Chdir(t.TempDir())
	h := thisHost()
	h.mustRun(t, "keygen", "-file", "keys")
	old, steps := readKeys(t, "keys")[0], 0
	for command := "keygen add -file keys -once"; command != ""; steps++ {
		_, next, _ := strings.Cut(h.mustRun(t, strings.Fields(command)...), "run: hearsay ")
		before := readKeys(t, "keys")
		again := h.mustRun(t, strings.Fields(command)...)
		if requireAll(t, again, "is unchanged", next); !slices.Equal(before, readKeys(t, "keys")) {
			t.Fatalf("the second %q has changed the keys", command)
		}
		command = next
	}
	if keys := readKeys(t, "keys"); steps != 3 || len(keys) != 1 || keys[0] == old {
		t.Errorf("after %d steps, the keys are %v; the old one is %v", steps, keys, old)
	}
}

func TestSecondUseSwapsBackAndSaysSo(t *testing.T) {
	t.Chdir(t.TempDir())
	h := thisHost()
	h.mustRun(t, "keygen", "-file", "keys")
	h.mustRun(t, "keygen", "add", "-file", "keys")
	keys := readKeys(t, "keys")
	fresh := keys[1].ID().String()
	requireAll(t, h.mustRun(t, "keygen", "use", "-file", "keys"), "the same command swaps them back")
	requireAll(t, h.requireFailure(t, exitDone, "swapped the keys back", "keygen", "use", "-file", "keys"), "run: hearsay keygen use -file keys -key "+fresh)
	h.requireFailure(t, exitFailure, "no key was removed", "keygen", "retire", "-file", "keys", "-keep", fresh)
	h.requireFailure(t, exitFailure, "has no key 0", "keygen", "retire", "-file", "keys", "-keep", "0")
	if got := readKeys(t, "keys"); !slices.Equal(got, keys) {
		t.Errorf("keys %v, want %v", got, keys)
	}
	h.requireFailure(t, exitDone, "removed the new key "+fresh, "keygen", "retire", "-file", "keys")

	// Other programs write no comment about the newest key.
	if err := udp.WriteKeyFile("keys", keys...); err != nil {
		t.Fatal(err)
	}
	h.requireFailure(t, exitFailure, "none is marked as new", "keygen", "add", "-file", "keys", "-once")
}

func TestCommandsKeepModeOfFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	h := thisHost()
	for _, test := range []struct{ file, create, replace string }{
		{"keys", "keygen -file keys", "keygen add -file keys"},
		{"ca.pem", "cert ca -cluster c", "cert ca -cluster c -force"},
		{"a.key", "cert node -cluster c -id a", "cert node -cluster c -id a -force"},
	} {
		h.mustRun(t, strings.Fields(test.create)...)
		_ = os.Chmod(test.file, 0o640) // the comparison below holds on systems without modes too
		before, _ := os.Stat(test.file)
		h.mustRun(t, strings.Fields(test.replace)...)
		if after, err := os.Stat(test.file); err != nil || after.Mode() != before.Mode() {
			t.Errorf("%s: %v, %v, before %v", test.replace, after, err, before.Mode())
		}
	}
}
