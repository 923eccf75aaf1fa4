package main

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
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
	h.requireFailure(t, exitFailure, "would retire the new key "+fresh, "keygen", "retire", "-file", "keys")

	// Other programs write no comment about the newest key.
	if err := udp.WriteKeyFile("keys", keys...); err != nil {
		t.Fatal(err)
	}
	h.requireFailure(t, exitFailure, "none is marked as new", "keygen", "add", "-file", "keys", "-once")
}

func TestNoOrderOfStepsRetiresTheNewKey(t *testing.T) {
	steps := map[string]func(*rotation) error{
		"add":    func(r *rotation) error { return r.add(false) },
		"use":    func(r *rotation) error { return r.use("") },
		"retire": func(r *rotation) error { return r.retire("") },
	}
	var explore func(r rotation, newest udp.Key, done []string)
	explore = func(r rotation, newest udp.Key, done []string) {
		if !slices.Contains(r.keys, newest) {
			t.Fatalf("%v has removed the new key", done)
		}
		for name, step := range steps {
			next, newest := r, newest
			if next.keys = slices.Clone(r.keys); len(done) == 7 || step(&next) != nil {
				continue
			}
			if name == "add" {
				newest = next.keys[len(next.keys)-1]
			}
			explore(next, newest, append(done, name))
		}
	}
	keys := []udp.Key{udp.NewKey(), udp.NewKey()} // the second was added by other means
	for i, newest := range keys {
		explore(rotation{keys: keys[:i+1], stdout: io.Discard, stderr: io.Discard}, newest, nil)
	}
}

func TestRefusedRetirementNamesBothWays(t *testing.T) {
	for way, primary := range []int{1, 0} {
		t.Chdir(t.TempDir())
		h := thisHost()
		h.mustRun(t, "keygen", "-file", "keys")
		h.mustRun(t, "keygen", "add", "-file", "keys")
		keys := readKeys(t, "keys")
		_, _, refusal := h.invoke(t, "keygen", "retire", "-file", "keys")
		h.mustRun(t, strings.Fields(regexp.MustCompile(`run: hearsay (.*)`).FindAllStringSubmatch(refusal, -1)[way][1])...)
		if got := readKeys(t, "keys"); got[0] != keys[primary] || len(got) != 1+primary {
			t.Errorf("remedy %d: keys %v, before %v", way, got, keys)
		}
		content, _ := os.ReadFile("keys")
		if err := os.WriteFile("keys", append(content, h.mustRun(t, "keygen")...), 0o600); err != nil {
			t.Fatal(err)
		}
		h.requireFailure(t, exitFailure, "does not mark any key as new", "keygen", "retire", "-file", "keys")
	}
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

func TestRotationKeepsALink(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		file := filepath.Join(t.TempDir(), "keys")
		h.mustRun(t, "keygen", "-file", file)
		if err := os.Symlink(file, file+".link"); err != nil {
			t.Fatal(err)
		}
		h.mustRun(t, "keygen", "add", "-file", file+".link")
		h.mustRun(t, "keygen", "use", "-file", file) // needs the second key
	})
}
