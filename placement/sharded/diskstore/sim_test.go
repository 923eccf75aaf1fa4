package diskstore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/clusterstatetest"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/wire"
)

func simulate(t *testing.T, nodes int, dataDir string, main func(*sim.Node) error) *sim.Cluster {
	t.Helper()
	c, err := sim.New(sim.Options{
		Nodes: nodes, Seed: testenv.Seed(1), Main: main, Config: func(int) hearsay.Config { return hearsay.Config{DataDir: dataDir} },
	})
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func openIn(t *testing.T, node hearsay.AnyNode, name string) *Store {
	t.Helper()
	s, err := OpenIn(node, name)
	must(t, err)
	return s
}

// simulatedMap is a map on the latest process that has called start.
type simulatedMap struct {
	node  *sim.Node
	texts *sharded.Map[wire.StringValue]
}

func (m *simulatedMap) start(n *sim.Node, members int, store sharded.Store) error {
	group, err := quorum.Start(n, quorum.Config{Expect: members})
	if err != nil {
		return err
	}
	config := sharded.Config{Placement: placement.Config{Name: "texts", Shards: 4, Copies: members, Quorum: group}}
	m.node = n
	m.texts, err = sharded.StartMap[wire.StringValue](n, config, store)
	return err
}

// swap requires the value of a key to be old, or missing for "", and then puts next.
func (m *simulatedMap) swap(t *testing.T, c *sim.Cluster, key, old, next string) {
	t.Helper()
	isDone := false
	m.node.Go(func() {
		got, err := m.texts.Get(t.Context(), key)
		if errors.Is(err, sharded.ErrNotFound) {
			got, err = new(wire.StringValue), nil
		}
		if err != nil || got.Value != old {
			t.Errorf("%s is %v, want %q; error %v", key, got, old, err)
		}
		must(t, m.texts.Put(t.Context(), key, &wire.StringValue{Value: next}, 0))
		isDone = true
	})
	must(t, c.Until(func() bool { return isDone }, time.Minute))
}

func TestSimulatedDiskKeepsAndLosesAllPartsTogether(t *testing.T) {
	testenv.Slow(t)
	dataDir := filepath.Join(t.TempDir(), "data")
	run := func() *sim.Cluster {
		var m simulatedMap
		var counter *clusterstate.Counter
		c := simulate(t, 3, dataDir, func(n *sim.Node) error {
			state, err := clusterstate.Open(n, clusterstate.Config{})
			must(t, err)
			counter = clusterstate.NewCounter(clusterstate.Bind(state, "test.State"), clusterstate.Field[int64]{Name: "count", Number: 1})
			return m.start(n, 3, openIn(t, n, "texts"))
		})
		checkAndWrite := func(count int64, text string) {
			t.Helper()
			must(t, c.Until(clusterstatetest.Equal(c), time.Minute))
			if got := counter.Get(); got != count {
				t.Errorf("the counter is %d, want %d", got, count)
			}
			must(t, counter.Add(1))
			must(t, c.Run(2*time.Second)) // cluster state is synced once a second
			for i := range 12 {
				m.swap(t, c, fmt.Sprint(i), text, "written")
			}
		}
		checkAndWrite(0, "")
		for _, n := range c.Nodes() {
			n.CrashFor(time.Second)
		}
		must(t, c.Run(2*time.Second))
		checkAndWrite(1, "written")
		for _, n := range c.Nodes() {
			n.Crash()
			clear(nodeapi.Of(n).SimulatedDisk.Files)
		}
		for _, n := range c.Nodes() {
			n.Start()
		}
		checkAndWrite(0, "")
		return c
	}
	first, second := run(), run()
	if first.Hash() != second.Hash() {
		t.Error("two runs with one seed differ")
	}
	if _, err := os.Stat(dataDir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the real data directory exists; error %v", err)
	}
}

func TestSimulatedCrashKeepsOnlyCommits(t *testing.T) {
	c := simulate(t, 1, "data", nil)
	n := c.Node("n0")
	old, values := openIn(t, n, "a"), numbered(20, "value")
	must(t, write(old, values))
	values["key-1"], values["key-2"] = nil, []byte{}
	must(t, write(old, values))
	must(t, old.Load("key-3", []byte("uncommitted")))
	n.Crash()
	requireText(t, old.SetNote("late", []byte("note")), "has ended")
	if _, err := OpenIn(n, "a"); !errors.Is(err, hearsay.ErrClosed) {
		t.Errorf("OpenIn without a process returns %v", err)
	}

	n.Start()
	s := openIn(t, n, "a")
	must(t, old.Close()) // which must neither close nor unlock the new store
	must(t, readAll(t, s, values))
	must(t, write(s, values))
	_, err := OpenIn(n, "a")
	requireText(t, err, "in use")
	if keys, _ := s.Keys(); !slices.IsSorted(keys) {
		t.Errorf("the order of the keys is not repeatable: %v", keys)
	}
	must(t, s.Close())
	must(t, readAll(t, openIn(t, n, "a"), values))
	must(t, readAll(t, openIn(t, n, "b"), nil))
	n.Crash()
	must(t, readAll(t, openIn(t, c.Add("n0"), "a"), nil))
}

func TestSimulatedLogStaysSmallAndSurvivesAFullDisk(t *testing.T) {
	n := simulate(t, 1, "data", nil).Node("n0")
	file := nodeapi.Of(n).SimulatedDisk.File(filepath.Join("data", "maps", "a", oddLogName))
	s, all := openIn(t, n, "a"), map[string][]byte{}
	for i := range 30 {
		key, previous := fmt.Sprint(i), fmt.Sprint(i-1)
		all[previous] = nil
		must(t, write(s, map[string][]byte{previous: nil}))
		all[key], all["kept"+key] = bytes.Repeat([]byte{1}, rewriteSlackBytes/8), []byte(key)
		must(t, write(s, map[string][]byte{key: all[key], "kept" + key: all["kept"+key]}))
		file.Err = syscall.ENOSPC
		requireText(t, s.SetNote("refused", []byte("note")), "free some space")
		file.Err = nil
		if i%3 == 2 {
			n.Restart()
			s = openIn(t, n, "a")
		}
		must(t, readAll(t, s, all))
	}
	if len(file.Bytes) > 2*rewriteSlackBytes {
		t.Errorf("the log has %d bytes", len(file.Bytes))
	}
}

func TestSimulatedCrashReleasesRealDirectory(t *testing.T) {
	dir := t.TempDir()
	var m simulatedMap
	var s *Store
	// Each start gets its store in the next of these ways.
	ways := []func() sharded.Store{
		func() sharded.Store { s = open(t, dir); return s },
		func() sharded.Store { s = open(t, dir); return struct{ *Store }{s} },
		func() sharded.Store { s = open(t, dir); return s },
		func() sharded.Store { open(t, t.TempDir()); return s },
		func() sharded.Store { must(t, s.Close()); s = open(t, dir); return s },
	}
	starts := 0
	c := simulate(t, 1, "data", func(n *sim.Node) error { return m.start(n, 1, ways[starts]()) })
	m.swap(t, c, "key", "", "0")
	for starts = 1; starts < len(ways); starts++ {
		m.node.CrashFor(time.Second)
		must(t, c.Run(2*time.Second))
		simulatedUsers.releaseEnded(dir) // as another Open does, which must not take the store of a running process
		m.swap(t, c, "key", fmt.Sprint(starts-1), fmt.Sprint(starts))
	}
}

func TestOpenInRefusesBadNamesAndNeedsADataDirectory(t *testing.T) {
	n := simulate(t, 1, "data", nil).Node("n0")
	for _, name := range []string{"", ".", "..", "../a", "a/b", "a/", "/a", `a\b`, "a\x00", strings.Repeat("a", maxNameBytes+1)} {
		_, err := OpenIn(n, name)
		requireText(t, err, "not the name of a single directory")
	}
	_, err := OpenIn(simulate(t, 1, "", nil).Node("n0"), "a")
	requireText(t, err, "no data directory", "sim.Options.Config")
	_, err = OpenIn(nodeWithoutDirectory{}, "a")
	requireText(t, err, "no data directory", "data_dir")
}

// nodeWithoutDirectory has the zero Runtime, which stands for a real node.
type nodeWithoutDirectory struct{ hearsay.AnyNode }

func (nodeWithoutDirectory) Runtime() hearsay.Runtime { return hearsay.Runtime{} }

func TestOpenInUsesTheDataDirectoryOfARealNode(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		dir, values := t.TempDir(), numbered(3, "value")
		network, err := memory.NewNetwork(memory.NetworkConfig{})
		must(t, err)
		config := hearsay.Config{NodeID: "a", Cluster: "c", DataDir: dir, Transport: memory.Config{Network: network}}
		node, err := hearsay.Start(t.Context(), config)
		must(t, err)
		defer node.Close()
		s := openIn(t, node, "texts")
		must(t, errors.Join(write(s, values), node.Close(), s.Close()))
		must(t, readAll(t, open(t, filepath.Join(dir, "maps", "texts")), values))
	})
}
