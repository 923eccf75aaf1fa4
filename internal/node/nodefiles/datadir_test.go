package nodefiles_test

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

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodefiles"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// dirConfig returns the configuration of a node that is alone on its network.
func dirConfig(t *testing.T, id, dir string) hearsay.Config {
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	if err != nil {
		t.Fatal(err)
	}
	return hearsay.Config{NodeID: id, Cluster: "test", DataDir: dir, Transport: memory.Config{Network: network}}
}

// startAndSave returns a node that has had the time to write its state file.
func startAndSave(t *testing.T, cfg hearsay.Config) *hearsay.Node {
	t.Helper()
	n, err := hearsay.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	time.Sleep(10 * time.Second)
	return n
}

// fileFindings returns the text of the findings about the state file.
func fileFindings(t *testing.T, n *hearsay.Node) (text string) {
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
		nodefiles.RequireOwner(t, cfg.StateFile, "a")
		requireMissing(t, filepath.Join(cfg.DataDir, nodefiles.StateFileName))

		cfg.DataDir = cfg.StateFile
		_, err := hearsay.Start(t.Context(), cfg)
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
			nodefiles.RequireOwner(t, aside, "a")
			nodefiles.RequireOwner(t, cfg.StateFile, clone.id)
			if text := fileFindings(t, n); !strings.Contains(text, aside) || n.Generation().Counter() != 1 {
				t.Errorf("generation %v has the findings %q", n.Generation(), text)
			}
			if err := os.Remove(aside); err != nil {
				t.Fatal(err)
			}
			time.Sleep(nodefiles.RetryInterval)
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
		if _, err := hearsay.Start(t.Context(), failing); err == nil { // it must leave no claim
			t.Fatal("the node has started without a network")
		}
		// The second process replaces the first, as with Takeover.
		for _, running := range []*hearsay.Node{startAndSave(t, dirConfig(t, "a", dir)), startAndSave(t, dirConfig(t, "a", dir))} {
			_, err := hearsay.Start(t.Context(), other)
			for _, err := range []error{err, other.CheckFiles()} {
				if !errors.Is(err, hearsay.ErrWrongStateFile) || !strings.Contains(err.Error(), `node "a" of cluster "test", which is running`) {
					t.Fatal(err)
				}
			}
			nodefiles.RequireOwner(t, filepath.Join(dir, nodefiles.StateFileName), "a")
			_ = running.Close()
		}
		startAndSave(t, other)
	})
}

func TestFullDiskDoesNotStopTheStart(t *testing.T) {
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "a full disk has another error there")
	}
	var hasSpace atomic.Bool
	*nodefiles.MkdirAll = func(dir string, mode fs.FileMode) error {
		if !hasSpace.Load() {
			return &fs.PathError{Op: "mkdir", Path: dir, Err: syscall.ENOSPC}
		}
		return os.MkdirAll(dir, mode)
	}
	defer func() { *nodefiles.MkdirAll = safefile.MakeFolder }()
	testenv.Virtual(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "data")
		n := startAndSave(t, dirConfig(t, "a", dir))
		if text := fileFindings(t, n); !strings.Contains(text, "no space") {
			t.Errorf("the findings are %q", text)
		}
		hasSpace.Store(true)
		time.Sleep(nodefiles.RetryInterval)
		nodefiles.RequireOwner(t, filepath.Join(dir, nodefiles.StateFileName), "a")
		if text := fileFindings(t, n); text != "" {
			t.Errorf("with space: %s", text)
		}
	})
}
