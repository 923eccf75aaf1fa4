package quorum

import (
	"bytes"
	"context"
	"maps"
	"os"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// slowOldMembers returns a world in which n0 to n2 have restarted with their files, beside three empty candidates. They call
// Start when proceed is closed.
func slowOldMembers(t *testing.T, seed uint64, config Config, end func(w *world)) (w *world, proceed chan struct{}) {
	w = readyWorld(t, setup{nodes: 3, seed: seed, config: func(*sim.Node) Config { return config }})
	end(w)
	proceed = make(chan struct{})
	w.prepare = func(n *sim.Node) bool { return n.Index() >= 3 || n.WaitSignal(context.Background(), proceed) == nil }
	each(w.Nodes(), (*sim.Node).Start)
	for _, id := range []string{"a", "b", "c"} {
		w.Add(id)
	}
	w.run(2 * time.Minute)
	return w, proceed
}

func cutPower(w *world) { each(w.Nodes(), (*sim.Node).Crash) }

func TestStoredGroupPreventsAFoundingBeforeStart(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		w, proceed := slowOldMembers(t, seed, Config{Expect: 3}, cutPower)
		old, group := w.Nodes()[:3], w.processes[w.Node("n0")].id()
		w.wantFinding(w.Node("b"), findingForming, "n0, n1, n2", "quorum.Start")
		w.wantNoText(w.Node("b"), "quorum recover")
		each(old, (*sim.Node).Crash)
		w.run(time.Minute)
		w.wantFinding(w.Node("b"), findingForming, "n0, n1, n2", "as the last resort", "hearsay quorum recover")
		close(proceed)
		each(old, (*sim.Node).Start)
		w.wantVoters(5)
		if w.leader().id() != group {
			t.Errorf("the group has changed\n%s", w.describe())
		}
	})
}

func TestRealNodeAnnouncesItsStoredGroup(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		dir := t.TempDir()
		file := raftlog.NewFile(dir, "test", nil)
		check(file.Write(raftlog.New(quorumv1.Identity{Member: "a", Replica: 1, Charter: &quorumv1.Charter{Group: 7}}).Whole()))
		file.Close()
		network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
		check(err)
		node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: "a", Cluster: "test", DataDir: dir, Transport: memory.Config{Network: network}})
		check(err)
		defer node.Close()
		adverts, err := hearsay.Attach(node, quorumv1.NewAdvertReplica())
		check(err)
		if group := adverts.Own().StoredGroup; group != 7 {
			t.Errorf("the node announces the group %d", group)
		}
	})
}

// Start begins a write, which takes longer than the rest of a node's life here.
func TestNoWriteOutlastsTheNode(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		for range 10 {
			dir := t.TempDir()
			network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(1)})
			if err != nil {
				t.Fatal(err)
			}
			node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: "a", Cluster: "test", Transport: memory.Config{Network: network}})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := Start(node, Config{Expect: 1, Dir: dir}); err != nil {
				t.Error(err)
			}
			runtime.Gosched() // lets the write begin
			_ = node.Close()
			afterClose := sizesIn(t, dir)
			synctest.Wait()
			if later := sizesIn(t, dir); !maps.Equal(afterClose, later) {
				t.Fatalf("the files were %v after Close, and are now %v", afterClose, later)
			}
		}
	})
}

// sizesIn returns the sizes of the files in a directory, by name.
func sizesIn(t *testing.T, dir string) map[string]int64 {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	sizes := map[string]int64{}
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			t.Fatal(err)
		}
		sizes[entry.Name()] = info.Size()
	}
	return sizes
}

func TestGroupBehindAPartitionPreventsAFounding(t *testing.T) {
	testenv.Slow(t)
	scenario(t, setup{nodes: 3}, func(w *world) {
		group, proceed := w.leader().id(), make(chan struct{})
		w.prepare = func(n *sim.Node) bool { return n.WaitSignal(context.Background(), proceed) == nil }
		green := []*sim.Node{w.Add("a"), w.Add("b"), w.Add("c")}
		w.run(3 * time.Second)
		w.Split(green)
		w.run(30 * time.Second)
		close(proceed)
		w.run(30 * time.Second)
		w.wantFinding(green[0], findingForming, "n0, n1, n2", "repair the network")
		w.Heal()
		w.until("the meeting", func() bool { return w.Agreed() }, 5*time.Minute)
		w.wantVoters(5)
		if w.leader().id() != group {
			t.Errorf("the group has changed\n%s", w.describe())
		}
	})
}

func TestClusterOfOneOutlastsANewNodeID(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		dir, groups := t.TempDir(), map[string]bool{}
		for i, id := range []string{"a", "b", "a"} {
			network, err := memory.NewNetwork(memory.NetworkConfig{Seed: testenv.Seed(uint64(i))})
			check(err)
			node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: id, Cluster: "test", DataDir: dir, Transport: memory.Config{Network: network}})
			check(err)
			defer node.Close()
			group, err := Start(node, Config{Expect: 1})
			check(err)
			check(group.Lead(testenv.Context(t), "job", func(context.Context, uint64) error { return nil }))
			status, err := group.Status(t.Context())
			check(err)
			groups[status.Group] = true
			if len(groups) != 1 || len(status.Voters) != 1 || status.Voters[0].Member != id {
				t.Errorf("as %s, the status is %+v; the groups so far are %v", id, status, groups)
			}
			check(node.Leave(t.Context()))
			synctest.Wait() // for the release of the file
		}
	})
}

func TestRecoverOverridesAStoredGroup(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		w, _ := slowOldMembers(t, seed, Config{Expect: 3}, cutPower)
		n := w.Node("c")
		w.must(w.on(n, w.processes[n].Recover))
		w.wantVoters(3)
	})
}

func TestFileOfAnEndedGroupPreventsNoFounding(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		w, _ := slowOldMembers(t, seed, Config{Expect: 3, Ephemeral: true}, func(w *world) { w.stop(w.Nodes()...) })
		w.wantVoters(3)
	})
}

// renameAll gives each file to a new node, and returns these nodes.
func renameAll(w *world) (renamed []*sim.Node) {
	cutPower(w)
	old := slices.Clone(w.Nodes())
	w.prepare = func(n *sim.Node) bool {
		if n.Index() >= len(old) {
			fileOf(n).Bytes = fileOf(old[n.Index()-len(old)]).Bytes
		}
		return true
	}
	for _, n := range old {
		renamed = append(renamed, w.Add("new-"+n.ID()))
	}
	w.run(time.Minute)
	return renamed
}

func TestFileOfAnotherNodeIDWaitsForItsOwner(t *testing.T) {
	for _, size := range []int{1, 3} {
		scenario(t, setup{nodes: size}, func(w *world) {
			renamed := renameAll(w)
			w.wantFinding(renamed[0], findingDisk, `set node_id to "n0"`)
			w.stop(renamed...)
			for i, n := range renamed {
				if !bytes.Equal(fileOf(n).Bytes, fileOf(w.Nodes()[i]).Bytes) {
					w.t.Errorf("%v has changed the file", n)
				}
			}
			each(w.Nodes()[:size], (*sim.Node).Start)
			w.wantVoters(size)
		})
	}
}

func TestRecoverKeepsTheNewNodeIDs(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		cutPower(w)
		a, b, c := fileOf(w.Node("n0")), fileOf(w.Node("n1")), fileOf(w.Node("n2"))
		a.Bytes, b.Bytes, c.Bytes = b.Bytes, c.Bytes, a.Bytes
		each(w.Nodes(), (*sim.Node).Start)
		w.run(20 * time.Second)
		n := w.Node("n1")
		w.must(w.on(n, w.processes[n].Recover))
		w.until("the first grants", w.isAllHeld, repairLimit)
		w.wantVoters(3)
	})
}

// The younger group is the larger one, and the clock of its founder is a day behind.
func TestConflictKeepsTheOlderGroup(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		w := newWorld(t, setup{nodes: 7, seed: seed, config: expecting(3), isUnwatched: true, prepare: func(n *sim.Node) bool { return n.Index() >= 4 }})
		young := w.Nodes()[:4]
		w.Split(young)
		w.run(20 * time.Second)
		w.prepare = nil
		each(young, (*sim.Node).Restart)
		young[0].ShiftClock(-24 * time.Hour)
		w.run(30 * time.Second)
		w.Heal()
		w.until("the meeting", func() bool { return w.Agreed() }, 5*time.Minute)
		w.run(15 * time.Second)
		for _, n := range w.Nodes() {
			w.wantFinding(n, findingConflict, "stop n0, n1, n2, n3, delete quorum.db", "older")
		}
	})
}

// Most members of a large group do not publish their charter.
func TestVolumeOfACrashedMemberOfALargeGroupMayGo(t *testing.T) {
	testenv.Slow(t)
	w := readyWorld(t, setup{nodes: largeGroup + 2, seed: testenv.Seed(1)})
	all := w.running()
	silent := all[slices.IndexFunc(all, func(p *process) bool { return p.adverts.published.Charter == nil })].node
	silent.Crash()
	n := w.leader().node
	w.must(w.on(n, func(context.Context) error {
		return hearsay.WaitSafeToDiscard(n.Context(50*time.Second), n, []string{silent.ID()})
	}))
}
