package nodefiles

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/membership"
)

func stateConfig(path string) Config { return Config{StateFile: path, NodeID: "a", Cluster: "test"} }

func TestStateFileStoresTheCounter(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	for _, counter := range []uint32{0, 1, 7} {
		f, err := OpenState(stateConfig(path), slog.New(slog.DiscardHandler))
		if err != nil || f.Counter != counter {
			t.Fatalf("read %d, %v; want %d", f.Counter, err, counter)
		}
		f.stateContent.Counter = map[uint32]uint32{0: 1, 1: 7, 7: 9}[counter]
		if err := f.write(f.stateContent); err != nil {
			t.Fatal(err)
		}
	}
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil || len(entries) != 2 {
		t.Errorf("the directory contains %v, %v; want only the file and its lock", entries, err)
	}
}

// A damaged file has no value for the node, but its content can matter to a person.
func TestDamagedStateFileIsRenamed(t *testing.T) {
	tests := []struct{ name, content, want string }{
		{"truncated", `{"version":1,"cluster":"test","node_id":"a","cou`, "unexpected end"},
		{"empty", "", "unexpected end"},
		{"of NUL bytes", strings.Repeat("\x00", 99), "invalid character"},
		{"null", "null", "names no node"},
		{"a list", "[1]", "cannot unmarshal"},
		{"with a counter as text", `{"version":1,"cluster":"test","node_id":"a","counter":"1"}`, "cannot unmarshal"},
		{"with the greatest counter", `{"version":1,"cluster":"test","node_id":"a","counter":4294967295}`, "greater than"},
		{"with a false address", `{"version":1,"cluster":"test","node_id":"a","peers":["x"]}`, "not an ip:port"},
		{"too large", strings.Repeat(" ", maxStateBytes+1), "larger than"},
		{"of a newer version", `{"version":2,"cluster":{}}`, "newer program"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "state")
			for _, aside := range []string{path + ".damaged", path + ".damaged-2"} {
				if err := os.WriteFile(path, []byte(test.content), 0o600); err != nil {
					t.Fatal(err)
				}
				var log strings.Builder
				f, err := OpenState(stateConfig(path), slog.New(slog.NewTextHandler(&log, nil)))
				if err != nil || f.Counter != 0 || len(f.Peers) > 0 {
					t.Fatalf("read %+v, %v", f, err)
				}
				for _, part := range []string{"level=WARN", "file=" + path, "renamed_to=" + aside, test.want} {
					if !strings.Contains(log.String(), part) {
						t.Errorf("no %q in %s", part, &log)
					}
				}
				if content, err := os.ReadFile(aside); string(content) != test.content || err != nil {
					t.Errorf("%s has %q, %v", aside, content, err)
				}
				if err := f.write(f.stateContent); err != nil {
					t.Error(err)
				}
			}
			if f, err := OpenState(stateConfig(path), slog.New(slog.DiscardHandler)); err != nil || f.path == "" {
				t.Errorf("the new file is not valid: %v", err)
			}
		})
	}
}

func TestWrongStateFileIsAnError(t *testing.T) {
	folder := t.TempDir()
	_, err := OpenState(stateConfig(folder), slog.New(slog.DiscardHandler))
	if !errors.Is(err, ErrWrongStateFile) || !strings.Contains(err.Error(), "is not a regular file") || !strings.Contains(err.Error(), "StateFile") {
		t.Errorf("with a folder: %v", err)
	}
	missing := filepath.Join(folder, "nowhere", "state")
	if _, err := OpenState(stateConfig(missing), slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "create the directory first") {
		t.Errorf("without the directory: %v", err)
	}
}

func TestFailedWriteLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "state")
	f, err := OpenState(stateConfig(path), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	// Renaming fails, because there is a directory with the name of the file.
	if err := os.MkdirAll(filepath.Join(path, "full"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := f.write(f.stateContent); err == nil {
		t.Error("write returned no error")
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 2 {
		t.Errorf("the directory contains %v, %v; want no new file", entries, err)
	}
}

func TestWriteKeepsTheFileOfANodeWithoutALock(t *testing.T) {
	f := newState(stateConfig(filepath.Join(t.TempDir(), "state")))
	if err := os.WriteFile(f.path, []byte(`{"cluster":"test","node_id":"b"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := f.write(f.stateContent); err == nil {
		t.Error("write returned no error")
	}
	RequireOwner(t, f.path, "b")
}

func TestStateFileStoresTheRun(t *testing.T) {
	path, log := filepath.Join(t.TempDir(), "state"), slog.New(slog.DiscardHandler)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	a, b := []string{"a"}, []string{"b"}
	var saved membership.Run
	for _, next := range []membership.Run{
		{Members: a}, {Members: a, Unmet: b}, {Members: a, Unmet: b, Bystanders: a}, {Outlivers: b}, {},
	} {
		f, err := OpenState(stateConfig(path), log)
		if err != nil {
			t.Fatal(err)
		}
		if got := f.AtStart().Run; !reflect.DeepEqual(got, saved) {
			t.Errorf("read %+v; want %+v", got, saved)
		}
		f.Want(nodecore.StateFile{Run: next})
		f.Keep(ended, log)
		f.Release()
		saved = next
	}
}
