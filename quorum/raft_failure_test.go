package quorum

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
	"github.com/hearsay-gossip/hearsay/sim"
)

// wantLogsKept runs a fault, and fails if it costs a log.
func (w *world) wantLogsKept(fault func()) {
	w.t.Helper()
	before := map[*sim.Node]uint64{}
	for _, p := range w.running() {
		before[p.node] = p.log.Identity.Replica
	}
	fault()
	w.run(repairLimit)
	for _, p := range w.running() {
		if p.disk.saved.Replica != before[p.node] {
			w.t.Fatalf("%v has discarded its log\n%s", p.node, w.describe())
		}
	}
}

func TestPanicOfTheLockTableKeepsTheLogs(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		w.wantLogsKept(func() {
			for _, p := range w.running() {
				p.do(func() { p.replica.runRaft(func() error { locktable.New().Apply(nil); return nil }) })
			}
		})
		w.wantFinding(w.Node("n0"), findingHalted, "nil pointer", "restart")
		w.wantNoText(w.Node("n0"), "quorum recover")
		each(w.Nodes(), (*sim.Node).Restart)
		w.wantVoters(3)
	})
}

func TestUndecodableEntryKeepsTheLogs(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		p := w.leader()
		w.wantLogsKept(func() { p.do(func() { w.must(p.replica.raft.Propose([]byte{0xff})) }) })
		w.wantFinding(p.node, findingHalted, "is invalid")
		w.must(w.on(p.node, p.Recover))
		w.run(recoveryIntervals * time.Second)
		w.wantVoters(3)
	})
}

func TestPanicOfRaftsLoggerDiscardsTheLog(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		p := w.running()[0]
		p.do(func() { p.replica.runRaft(func() error { silentLogger.Panicf("out of range"); return nil }) })
		w.run(2 * time.Second)
		w.wantFinding(p.node, findingDisk, "contradicts", "out of range")
		w.wantVoters(3)
	})
}
