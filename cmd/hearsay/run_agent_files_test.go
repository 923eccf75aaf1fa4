package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
)

// requireFiles checks the names in a folder, apart from lock files.
func requireFiles(t *testing.T, folder, want string) {
	t.Helper()
	entries, err := os.ReadDir(folder)
	var names []string
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), ".lock") {
			names = append(names, entry.Name())
		}
	}
	if !slices.Equal(names, strings.Fields(want)) {
		t.Errorf("%s has %v, want %s: %v", folder, names, want, err)
	}
}

// fillFiles runs the agent a until it has written to all its files.
func (h host) fillFiles(t *testing.T, args ...string) {
	t.Helper()
	a := h.startKV(t, "a", args...)
	h.kv(t, a, "set", "k", "v")
	h.mustRun(t, "state", "set", "labels.rack=r17", "-admin", a.address)
	h.mustRun(t, "leave", "-admin", a.address)
	a.requireEnd(t, exitDone)
}

func TestDataDirHasAllFiles(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Chdir(t.TempDir())
		h.mustRun(t, agentArgs(t, "a", anyPort, strings.Fields("-check -strict -log-level error -kv -data-dir data/{node_id}"))...)
		requireFiles(t, ".", "")
		h.fillFiles(t, "-data-dir", "data/{node_id}")
		requireFiles(t, "data/a", "changes.json kv.db node.state")

		h.fillFiles(t, "-data-dir", "other", "-kv-file", "other/k", "-changes-file", "c")
		requireFiles(t, "other", "k node.state")
	})
}

// The manual has had these names before there was a data directory.
func TestDataDirFindsTheFilesOfSingleSettings(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		dir := t.TempDir()
		h.fillFiles(t, "-set", "state_file="+filepath.Join(dir, "node.state"),
			"-changes-file", filepath.Join(dir, "changes.json"), "-kv-file", filepath.Join(dir, "kv.db"))
		t.Setenv("HEARSAY_DATA_DIR", dir)
		a := h.startKV(t, "a")
		h.requireValue(t, a, "k", "v")
		requireAll(t, h.mustRun(t, "state", "get", "-admin", a.address), "r17")
		requireAll(t, h.mustRun(t, "status", "-admin", a.address), "generation 2.")

		// A command that reads the agent's settings leaves its files alone.
		h.mustRun(t, "members", "-config", configure(t, "seeds: ['%s']\nprobe_interval: 100ms\nudp: {listen: '127.0.0.1:0', insecure: true}\n", a.bound))
		requireFiles(t, dir, "changes.json kv.db node.state")
	})
}

func TestAgentStartsFromAClonedDataDir(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		dir := t.TempDir()
		a := h.startKV(t, "a", "-data-dir", dir, "-set", "labels=rack=r17")
		h.mustRun(t, "leave", "-admin", a.address)
		a.requireEnd(t, exitDone)
		h.requireFailure(t, daemon.ExitConfig, "the log above has 2", agentArgs(t, "b", anyPort, []string{"-check", "-strict", "-data-dir", dir})...)
		requireFiles(t, dir, "changes.json kv.db node.state")

		b := h.startKV(t, "b", "-data-dir", dir)
		requireAll(t, h.requireFailure(t, exitNotConverged, "", "doctor", "-admin", b.address), "[state_file]", "[changes_set_aside]")
		if published := h.mustRun(t, "state", "get", "-admin", b.address); strings.Contains(published, "r17") {
			t.Errorf("the clone publishes %s", published)
		}
		for _, name := range []string{"node.state.foreign", "changes.json.foreign"} {
			if err := os.Remove(filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
		}
		h.mustRun(t, "reload", "-admin", b.address)
		time.Sleep(time.Minute) // the node looks at its file once a minute
		h.mustRun(t, "doctor", "-admin", b.address)
	})
}

func TestAgentRefusesFilesThatCannotWork(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		t.Chdir(t.TempDir())
		if err := os.WriteFile("file", nil, 0o600); err != nil {
			t.Fatal(err)
		}
		for flags, want := range map[string]string{
			"-data-dir file":                         "is not a directory",
			"-data-dir file/data":                    "give a directory",
			"-data-dir d -changes-file d/node.state": "give another file",
			"-data-dir d -kv -changes-file d/kv.db":  "give another file",
			"-data-dir d -kv -kv-file d/node.state":  "give another file",
			"-data-dir d -changes-file missing/file": "create the directory",
		} {
			for _, check := range []string{"", " -check"} {
				h.requireFailure(t, daemon.ExitConfig, want, agentArgs(t, "a", anyPort, strings.Fields(flags+check))...)
			}
		}
		requireFiles(t, ".", "file")
	})
}
