package quorum

import (
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// backUp copies the files of the quorum on a node. The result restores them.
func backUp(n *sim.Node) (restore func()) {
	beats := diskOf(n).File(filepath.Join(dataDir, beatFileName))
	log, heard := slices.Clone(fileOf(n).Bytes), slices.Clone(beats.Bytes)
	return func() { fileOf(n).Bytes, beats.Bytes = log, heard }
}

// wantOldCopy fails unless a node has discarded its log for a beat, and no leader gives leases.
func (w *world) wantOldCopy(n *sim.Node) {
	w.t.Helper()
	w.run(repairLimit)
	w.wantFinding(n, findingDisk, errOldCopy.Error())
	if !w.isNoneHeld() {
		w.t.Fatalf("the group works with an old copy\n%s", w.describe())
	}
}

func TestRestoredVoterIsRemindedByAStaleOne(t *testing.T) {
	testenv.Slow(t)
	for name, aloneFor := range map[string]time.Duration{"at once": 0, "after waiting alone": 5 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			scenario(t, setup{nodes: 3}, func(w *world) {
				intact, restored, stale := w.Nodes()[0], w.Nodes()[1], w.Nodes()[2]
				w.run(w.upTo(time.Minute))
				restore := backUp(restored)
				w.run(time.Minute)
				stale.Crash()
				w.run(repairLimit)
				cutPower(w)
				restore()
				restored.Start()
				w.run(aloneFor)
				stale.Start()
				w.wantOldCopy(restored)
				if w.processes[stale].replica.election.leader != 0 {
					w.t.Errorf("the old copy has helped to elect a leader\n%s", w.describe())
				}
				intact.Start()
				w.wantVoters(3)
			})
		})
	}
}

func TestRestoredVoterIsRemindedByAClient(t *testing.T) {
	testenv.Slow(t)
	for _, voters := range []int{1, 3} {
		scenario(t, setup{nodes: voters + 1, config: func(n *sim.Node) Config { return Config{Expect: voters * min(n.Index(), 1)} }}, func(w *world) {
			client, restored := w.Nodes()[0], w.Nodes()[1]
			ignorant := w.Nodes()[2:min(3, w.nodes)]
			each(ignorant, (*sim.Node).Crash)
			restore := backUp(restored)
			w.run(time.Minute)
			cutPower(w)
			restore()
			w.isUnwatched = voters == 1 // it grants at once
			each(append([]*sim.Node{client, restored}, ignorant...), (*sim.Node).Start)
			w.wantOldCopy(restored)
		})
	}
}

// The voter that remembers a later beat returns only when the others have been at work. It may be in the same term as they are.
func TestLateReminderCostsNoQuorum(t *testing.T) {
	testenv.Slow(t)
	scenario(t, setup{nodes: 3}, func(w *world) {
		w.isUnwatched = true // forgotten grants break the order of tokens
		stale := w.leader().node
		intact, restored := w.others(stale)[0], w.others(stale)[1]
		restore := backUp(restored)
		stale.Crash()
		w.run(5 * time.Minute)
		cutPower(w)
		restore()
		stale.Start()
		restored.Start()
		w.run(time.Minute)
		for range 10 { // so that its log is the longer one
			w.provokeWrite()
			w.run(time.Second)
		}
		intact.Start()
		w.run(repairLimit)
		w.wantNoText(restored, errOldCopy.Error())
		if w.leader() == nil {
			w.t.Errorf("the quorum is lost\n%s", w.describe())
		}
	})
}

func TestPowerCutsDiscardNoLog(t *testing.T) {
	testenv.Slow(t)
	scenario(t, setup{nodes: 3}, func(w *world) {
		for range 5 {
			w.run(w.upTo(time.Minute))
			cutPower(w)
			each(w.Nodes(), (*sim.Node).Start)
			w.wantVoters(3)
			for _, p := range w.running() {
				if p.reporter.discarded != "" {
					w.t.Fatalf("%v has discarded its log\n%s", p.node, w.describe())
				}
			}
		}
	})
}

func TestIdleGroupOutlastsFullDisks(t *testing.T) {
	w := readyWorld(t, setup{nodes: 3, seed: testenv.Seed(1)})
	each(w.Nodes(), func(n *sim.Node) { fileOf(n).Err = syscall.ENOSPC })
	if w.run(time.Minute); w.longestGap() > 0 {
		t.Errorf("a beat has cost a lease\n%s", w.describe())
	}
}

func TestBeatsDoNotGrowTheFile(t *testing.T) {
	w := readyWorld(t, setup{nodes: 1, seed: testenv.Seed(1)})
	p := w.running()[0]
	w.run(3 * maxBeatPeriod)
	before := len(fileOf(p.node).Bytes)
	p.log.Identity.Beat = beatsPerRewrite - 1
	w.run(maxBeatPeriod + time.Second)
	if after := len(fileOf(p.node).Bytes); after >= before || p.disk.saved.Beat < beatsPerRewrite {
		t.Errorf("the file had %d bytes, and has %d at beat %d", before, after, p.disk.saved.Beat)
	}
}
