package quorum

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// wantNoText fails if the kind or the text of a node's finding contains a text.
func (w *world) wantNoText(n *sim.Node, text string) {
	w.t.Helper()
	for _, f := range w.status(n).Findings {
		if strings.Contains(f.Kind+f.String(), text) {
			w.t.Fatalf("%v has the finding %v, want none with %q", n, f, text)
		}
	}
}

func TestFewerCandidatesThanExpectedAreAFinding(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		n, gone := w.Node("n0"), w.Node("n2")
		w.stop(gone)
		w.run(5 * time.Second)
		w.must(w.on(n, func(ctx context.Context) error { return w.processes[n].Remove(ctx, gone.ID()) }))
		w.run(40 * time.Second)
		w.wantNoText(n, findingFewCandidates)
		w.run(25 * time.Second)
		w.wantFinding(n, findingFewCandidates, "expects 3 candidates, but has 2 (n0, n1)")
		gone.Start()
		w.wantVoters(3)
		w.run(2 * time.Second)
		w.wantNoText(n, findingFewCandidates)
	})
}

func TestCommitIndexThatStandsStillIsAFinding(t *testing.T) {
	testenv.Slow(t)
	scenario(t, setup{nodes: 3}, func(w *world) {
		p := w.leader()
		w.run(restartIntervals * time.Second)
		w.wantNoText(p.node, findingStalled) // it is only idle
		for _, other := range w.running() {
			p.replica.links.isBusy[other.candidateID()] = true // so only heartbeats arrive
		}
		p.do(func() { w.must(p.replica.raft.Propose(nil)) })
		w.run(50 * time.Second)
		w.wantNoText(p.node, findingStalled)
		w.run(15 * time.Second)
		others := w.others(p.node)
		w.wantFinding(p.node, findingStalled, "of "+others[0].ID()+", "+others[1].ID())
		clear(p.replica.links.isBusy)
		w.run(3 * time.Second)
		w.wantNoText(p.node, findingStalled)
	})
}

func TestMemberDoesNotWonderWhetherItIsDown(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		p := w.processes[w.Node("n1")]
		p.holdings.hasLease, p.session.answeredAt = false, p.in(-silentIntervals*p.interval)
		if f := p.explainMissingLease(); !strings.HasSuffix(f.Problem, "are down: n0, n2") {
			w.t.Errorf("the finding is %v", f)
		}
	})
}

func TestRecoveryIsNotAdvisedWhileMostVotersRun(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		n, slow := w.Node("n0"), w.Node("n1")
		w.prepare = func(*sim.Node) bool { return false }
		slow.Restart()
		w.Node("n2").Crash()
		w.run((stuckIntervals + 10) * time.Second)
		w.wantNoText(n, "quorum recover")
		w.wantFinding(n, findingLost, "(n1, n2)", "offers no vote (n1)")
		slow.Crash()
		w.run(30 * time.Second)
		w.wantFinding(n, findingLost, "hearsay quorum recover")
	})
}
