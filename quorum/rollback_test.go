package quorum

import (
	"errors"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hearsay-gossip/hearsay/sim"
)

// forkLog lets one of three voters miss a minute, and another forget it. It returns when the two have elected a leader.
func (w *world) forkLog() (forked []*sim.Node) {
	w.wantVoters(3)
	leader := w.leader()
	forked = slices.DeleteFunc(w.others(leader.node), func(n *sim.Node) bool { return !leader.replica.isVoter(w.processes[n].candidacy()) })
	restored := forked[1]
	backup := fileOf(restored).Bytes
	w.Split(forked[:1])
	w.run(time.Minute)
	restored.Crash()
	w.Split(forked)
	fileOf(restored).Bytes = backup
	restored.Start()
	w.until("a second leader", func() bool {
		return slices.ContainsFunc(w.running(), func(p *process) bool {
			return slices.Contains(forked, p.node) && p.replica != nil && p.replica.leader.isCurrent()
		})
	}, time.Minute)
	return forked
}

func TestLeaderFromARestoredDiskGivesWay(t *testing.T) {
	for name, test := range map[string]struct {
		nodes       int
		losesLeader bool
		// needsRecovery: only one voter has the true log.
		needsRecovery bool
	}{
		"to the third voter":               {nodes: 3, needsRecovery: true},
		"to the present voters":            {nodes: 4},
		"to a voter that it does not know": {nodes: 4, losesLeader: true, needsRecovery: true},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, setup{nodes: test.nodes}, func(w *world) {
				first := w.leader()
				forked := w.forkLog()
				if test.losesLeader {
					first.node.Crash()
				}
				w.At(w.Now()+time.Second/2, w.Heal)
				for range repairLimit / time.Second {
					w.run(time.Second)
					if p := w.processes[forked[0]]; p.remaining() > 0 && slices.Contains(forked, w.Node(p.session.leader)) {
						w.t.Fatalf("the second leader has given a lease\n%s", w.describe())
					}
				}
				if test.needsRecovery {
					w.run(stuckPeriods * time.Second)
					survivor := w.processes[forked[0]]
					w.must(w.on(survivor.node, survivor.Recover))
					w.run(repairLimit)
				}
				if !w.isAllHeld() {
					w.t.Errorf("a lock is not held\n%s", w.describe())
				}
			})
		})
	}
}

func TestLeasesOutlastARestartWhileAVoterIsDown(t *testing.T) {
	scenario(t, setup{nodes: 4, config: func(n *sim.Node) Config { return Config{Expect: 3 * min(n.Index(), 1)} }}, func(w *world) {
		client, voters := w.running()[0], w.Nodes()[1:]
		w.until("a fresh lease", func() bool { return client.remaining() > 3500*time.Millisecond }, repairLimit)
		each(voters, (*sim.Node).Crash)
		each(voters[:2], (*sim.Node).Start)
		if w.run(repairLimit); client.reporter.lapses > 0 {
			w.t.Errorf("the client has lost its lease\n%s", w.describe())
		}
	})
}

func TestFollowerWithAnotherHistoryDiscardsIt(t *testing.T) {
	w := readyWorld(t, setup{nodes: 3})
	r := w.processes[w.others(w.leader().node)[0]].replica
	term := r.appliedTerm
	for name, test := range map[string]struct {
		term, index, logTerm uint64
		want                 error
	}{
		"the same entry":       {term, r.applied, term, nil},
		"another entry":        {term + 1, r.applied, term + 1, errForked},
		"an uncommitted entry": {term + 1, r.applied + 1, term + 1, nil},
		"a deposed leader":     {term - 1, r.applied, term - 1, nil},
	} {
		m := &raftpb.Message{Type: new(raftpb.MsgApp), Term: &test.term, Index: &test.index, LogTerm: &test.logTerm}
		if err := r.checkHistory(m); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}
