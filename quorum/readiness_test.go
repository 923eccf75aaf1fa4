package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestReadyMemberHasItsVote(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		for i, old := range slices.Clone(w.Nodes()[:2]) { // the last seed stays
			w.stop(old)
			n := w.Add(fmt.Sprint("p", i))
			w.until("ready", func() bool { return w.processes[n].runs() && hearsay.Ready(n) == nil }, repairLimit)
			if r := w.processes[n].replica; r == nil || !r.isVoter(r.id) {
				t.Fatalf("%v is ready without a vote\n%s", n, w.describe())
			}
		}
	})
}

func TestVotesMoveToMembersThatHaveOnlyJoined(t *testing.T) {
	testenv.Slow(t)
	for _, isMemory := range []bool{false, true} {
		startLate := func(n *sim.Node) bool {
			if strings.HasPrefix(n.ID(), "p") {
				_ = n.WaitSignal(n.Context(5*time.Second), nil) // it ends with its context
			}
			return true
		}
		scenario(t, setup{nodes: 3, isMemory: isMemory, prepare: startLate}, func(w *world) {
			old, group := slices.Clone(w.Nodes()), w.leader().id()
			for _, n := range []*sim.Node{w.Add("p0"), w.Add("p1"), w.Add("p2")} {
				w.until("joined", n.Joined, repairLimit)
			}
			w.stop(old...)
			w.until("all held", func() bool { return w.leader() != nil && w.isAllHeld() }, repairLimit)
			if w.leader().id() != group {
				t.Error("the new members have founded another group")
			}
		})
	}
}

func TestStopFailsIfItsSuccessorLacksTheVote(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		leader := w.leader().node
		stopping, spare := w.others(leader)[0], w.Add("p0")
		w.run(5 * time.Second)
		w.Cut(spare, leader)
		w.run(3 * time.Second)
		err := w.on(stopping, func(context.Context) error { return stopping.Drain(stopping.Context(15 * time.Second)) })
		w.wantError(err, "the votes have not moved")
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the error does not match its cause: %v", err)
		}
	})
}

func TestPairOutlastsAStopAfterASurge(t *testing.T) {
	scenario(t, setup{nodes: 2}, func(w *world) {
		w.Add("p0")
		w.wantVoters(3)
		w.stop(w.Node("n1"))
		w.stop(w.Node("n0"))
		w.run(repairLimit)
		w.wantVoters(1)
	})
}
