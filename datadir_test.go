package hearsay

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// dirConfig returns the configuration of a node that is alone on its network.
func dirConfig(t *testing.T, id, dir string) Config {
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	if err != nil {
		t.Fatal(err)
	}
	return Config{NodeID: id, Cluster: "test", DataDir: dir, Transport: memory.Config{Network: network}}
}

// startAndSave returns a node that has had the time to write its state file.
func startAndSave(t *testing.T, cfg Config) *Node {
	t.Helper()
	n, err := Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	time.Sleep(10 * time.Second)
	return n
}

// fileFindings returns the text of the findings about the state file.
func fileFindings(t *testing.T, n *Node) (text string) {
	t.Helper()
	findings, err := n.Findings()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range findings {
		if f.Kind == diagnosis.StateFile {
			text += f.String()
		}
	}
	return text
}

func requireOwner(t *testing.T, path, id string) {
	t.Helper()
	if kept, err := readState(path); err != nil || kept.NodeID != id {
		t.Fatalf("%s belongs to %q, %v; want %q", path, kept.NodeID, err, id)
	}
}

func requireMissing(t *testing.T, path string) {
	t.Helper()
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("%s exists: %v", path, err)
	}
}

func TestDataDirHasTheStateFile(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		cfg := dirConfig(t, "a", filepath.Join(t.TempDir(), "lib", "hearsay")+"/")
		if err := cfg.CheckFiles(); err != nil {
			t.Fatal(err)
		}
		requireMissing(t, cfg.DataDir)
		_ = startAndSave(t, cfg).Close()
		if counter := startAndSave(t, cfg).Generation().Counter(); counter != 2 {
			t.Errorf("the second run has the counter %d", counter)
		}

		cfg.DataDir, cfg.StateFile = t.TempDir(), filepath.Join(t.TempDir(), "own")
		startAndSave(t, cfg)
		requireOwner(t, cfg.StateFile, "a")
		requireMissing(t, filepath.Join(cfg.DataDir, stateFileName))

		cfg.DataDir = cfg.StateFile
		_, err := Start(t.Context(), cfg)
		for _, err := range []error{err, cfg.CheckFiles()} {
			if err == nil || !strings.Contains(err.Error(), "give a directory") {
				t.Errorf("with a file as DataDir: %v", err)
			}
		}
	})
}

func TestStateFileOfAClonedImageIsSetAside(t *testing.T) {
	for _, clone := range []struct{ id, cluster string }{{"b", "test"}, {"a", "prod"}} {
		testenv.Virtual(t, func(t *testing.T) {
			cfg := dirConfig(t, "a", "")
			cfg.StateFile = filepath.Join(t.TempDir(), "state")
			aside := cfg.StateFile + ".foreign"
			_ = startAndSave(t, cfg).Close()

			cfg.NodeID, cfg.Cluster = clone.id, clone.cluster
			if err := cfg.CheckFiles(); err != nil {
				t.Fatal(err)
			}
			requireMissing(t, aside)
			n := startAndSave(t, cfg)
			requireOwner(t, aside, "a")
			requireOwner(t, cfg.StateFile, clone.id)
			if text := fileFindings(t, n); !strings.Contains(text, aside) || n.Generation().Counter() != 1 {
				t.Errorf("generation %v has the findings %q", n.Generation(), text)
			}
			if err := os.Remove(aside); err != nil {
				t.Fatal(err)
			}
			time.Sleep(retryInterval)
			if text := fileFindings(t, n); text != "" {
				t.Errorf("after the remedy: %s", text)
			}
		})
	}
}

func TestRunningNodeKeepsItsDataDir(t *testing.T) {
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "the state file has no lock there")
	}
	testenv.Virtual(t, func(t *testing.T) {
		dir := t.TempDir()
		other := dirConfig(t, "b", dir)
		failing := other
		failing.Transport = memory.Config{}
		if _, err := Start(t.Context(), failing); err == nil { // it must leave no claim
			t.Fatal("the node has started without a network")
		}
		// The second process replaces the first, as with Takeover.
		for _, running := range []*Node{startAndSave(t, dirConfig(t, "a", dir)), startAndSave(t, dirConfig(t, "a", dir))} {
			_, err := Start(t.Context(), other)
			for _, err := range []error{err, other.CheckFiles()} {
				if !errors.Is(err, ErrWrongStateFile) || !strings.Contains(err.Error(), `node "a" of cluster "test", which is running`) {
					t.Fatal(err)
				}
			}
			requireOwner(t, filepath.Join(dir, stateFileName), "a")
			_ = running.Close()
		}
		startAndSave(t, other)
	})
}

func TestWriteKeepsTheFileOfANodeWithoutALock(t *testing.T) {
	f := newStateFile(stateConfig(filepath.Join(t.TempDir(), "state")))
	if err := os.WriteFile(f.path, []byte(`{"cluster":"test","node_id":"b"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := f.write(f.stateContent); err == nil {
		t.Error("write returned no error")
	}
	requireOwner(t, f.path, "b")
}

func TestFullDiskDoesNotStopTheStart(t *testing.T) {
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "a full disk has another error there")
	}
	var hasSpace atomic.Bool
	mkdirAll = func(dir string, mode fs.FileMode) error {
		if !hasSpace.Load() {
			return &fs.PathError{Op: "mkdir", Path: dir, Err: syscall.ENOSPC}
		}
		return os.MkdirAll(dir, mode)
	}
	defer func() { mkdirAll = safefile.MakeFolder }()
	testenv.Virtual(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "data")
		n := startAndSave(t, dirConfig(t, "a", dir))
		if text := fileFindings(t, n); !strings.Contains(text, "no space") {
			t.Errorf("the findings are %q", text)
		}
		hasSpace.Store(true)
		time.Sleep(retryInterval)
		requireOwner(t, filepath.Join(dir, stateFileName), "a")
		if text := fileFindings(t, n); text != "" {
			t.Errorf("with space: %s", text)
		}
	})
}
