package quorum

import (
	"context"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/sim"
)

func TestRecoveryAfterTheLossOfMostVoters(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		n, lost := w.Node("n2"), w.Nodes()[:2]
		w.wantError(w.on(n, w.processes[n].Recover), "needs no recovery")
		each(lost, (*sim.Node).Crash)
		w.wantError(w.on(n, w.processes[n].Recover), "")
		w.run(time.Minute)
		n.ShiftClock(-time.Hour) // tokens must rise nevertheless
		w.wantFinding(n, findingLost, "2 of its 3 votes (n0, n1)", "hearsay quorum recover")
		if s := w.status(n); s.State != StateNoLeader || s.Voters[0].Present || !s.Voters[2].Present {
			w.t.Errorf("the status is %+v", s)
		}
		w.must(w.on(n, w.processes[n].Recover))
		w.wantVoters(1)
		each(lost, (*sim.Node).Start) // with their files, which still make a majority of the old group
		w.wantVoters(3)
		if s := w.status(lost[0]); s.Recoveries != 1 || s.State != StateReady || len(s.Locks) != 1 || s.Locks[0].Token != w.holders[job].token {
			w.t.Errorf("the status is %+v", s)
		}
	})
}

func TestRestartedSurvivorRecovers(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		each(w.Nodes(), (*sim.Node).Crash)
		n := w.Node("n1")
		n.Start()
		w.run(20 * time.Second)
		w.wantFinding(n, findingLost, "(n0, n2)")
		w.must(w.on(n, w.processes[n].Recover))
		w.until("a leader", func() bool { return w.holders[job].isHeld }, repairLimit)
		if s := w.status(n); s.State != StateReady {
			w.t.Errorf("the status is %+v", s)
		}
	})
}

func TestLostQuorumNamesTheVotersThatRunWithoutTheirFiles(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		n, emptied := w.Node("n0"), w.Node("n1")
		each(w.others(n), (*sim.Node).Crash)
		w.run(time.Minute)
		w.wantNoText(n, "running, but")
		clear(diskOf(emptied).Files)
		emptied.Start()
		w.run(20 * time.Second)
		w.wantFinding(n, findingLost, "votes (n1, n2)", "without the quorum.db that has the vote: n1;")
	})
}

func TestRecoveryOnAllSurvivorsGivesOneGroup(t *testing.T) {
	scenario(t, setup{nodes: 5}, func(w *world) {
		each(w.Nodes()[2:], (*sim.Node).Crash)
		w.run(time.Minute)
		for _, p := range w.running() {
			p.node.Go(func() { _ = p.Recover(context.Background()) })
		}
		w.run(time.Second)
		w.wantVoters(1)
		w.run(time.Minute)
	})
}

func TestRemoveShrinksAGroupBelowThree(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		n := w.Node("n0")
		remove := func(member string) error {
			return w.on(n, func(ctx context.Context) error { return w.processes[n].Remove(ctx, member) })
		}
		w.wantError(remove("n9"), "the voters are n0, n1, n2")
		w.wantError(remove("n2"), "is running")
		w.stop(w.Node("n2"))
		w.run(5 * time.Second)
		if s := w.status(n); len(s.Voters) != 3 {
			w.t.Fatalf("the status is %+v", s)
		}
		w.must(remove("n2"))
		w.stop(w.Node("n1"))
		w.wantVoters(1)
	})
}

func TestStatusShowsNoOutageInAHealthyGroup(t *testing.T) {
	w := newWorld(t, setup{nodes: 3})
	for w.run(time.Second); !w.isAllHeld(); w.run(100 * time.Millisecond) {
		if s := w.status(w.Node("n0")); s.State == StateNoLeader || w.Now() > time.Minute {
			t.Fatalf("during the founding, the status is %+v", s)
		}
	}
	leader := w.leader().node
	for stopCleanly(leader); leader.Running(); w.run(time.Millisecond) {
		if s := w.status(w.others(leader)[0]); s.State != StateReady {
			t.Fatalf("during a handover, the status is %+v", s)
		}
	}
}

func TestFormerVoterNamesItsSuccessor(t *testing.T) {
	scenario(t, setup{nodes: 2}, func(w *world) {
		first := w.leader().node
		w.stop(first)
		w.stop(w.Nodes()...)
		first.Start()
		w.run(15 * time.Second)
		w.wantFinding(first, findingLost, "votes ("+w.others(first)[0].ID()+")")
	})
}

func TestRemoveRefusesAVoterBehindABlockedLink(t *testing.T) {
	scenario(t, setup{nodes: 3}, func(w *world) {
		n := w.others(w.leader().node)[0]
		w.Cut(n, w.leader().node)
		w.run(10 * time.Second)
		w.wantError(w.on(n, func(ctx context.Context) error { return w.processes[n].Remove(ctx, n.ID()) }), "is running")
	})
}
