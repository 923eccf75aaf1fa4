package quorum

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
	"github.com/hearsay-gossip/hearsay/sim"
)

// forkLog lets one of three voters miss what happens during a function, and another forget it. It returns when the two have
// elected a leader.
func (w *world) forkLog(miss func()) (forked []*sim.Node) {
	w.wantVoters(3)
	leader := w.leader()
	forked = slices.DeleteFunc(w.others(leader.node), func(n *sim.Node) bool { return !leader.replica.isVoter(w.processes[n].candidateID()) })
	restored := forked[1]
	backup := fileOf(restored).Bytes
	w.Split(forked[:1])
	miss()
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

func (w *world) logsOf(nodes []*sim.Node) (logs []*raftlog.Log) {
	for _, n := range nodes {
		logs = append(logs, w.processes[n].log)
	}
	return logs
}

// swapLeader passes the leadership from one of two voters to the other.
func (w *world) swapLeader(pair []*sim.Node) {
	from, to := w.processes[pair[0]], w.processes[pair[1]]
	if from.replica.leader == nil {
		from, to = to, from
	}
	from.node.Go(func() { from.do(func() { from.replica.raft.TransferLeader(to.replica.id) }) })
	w.until("another leader", func() bool { return to.replica.leader.isCurrent() }, time.Second)
}

func TestLeaderFromARestoredDiskGivesWay(t *testing.T) {
	testenv.Slow(t)
	aMinute := func(w *world, _ *process) { w.run(time.Minute) }
	anExpiry := func(w *world, leader *process) {
		w.until("an expiry", func() bool { return len(leader.replica.table.Sessions()) < w.nodes }, time.Minute)
	}
	twoElections := func(w *world, leader *process) {
		w.run(time.Minute)
		pair := slices.DeleteFunc(w.others(), func(n *sim.Node) bool { return w.processes[n].remaining() == 0 })
		w.swapLeader(pair)
		w.swapLeader(pair)
		w.provokeWrite()
		w.until("a command", func() bool { return leader.replica.lastCommand.term == leader.replica.leader.term }, repairLimit)
	}
	oneEntry := func(w *world, leader *process) {
		last := leader.log.Last()
		w.until("an entry", func() bool { return leader.replica.applied > last }, time.Minute)
		w.Split(w.Nodes()[:1], w.Nodes()[1:2])
		w.run(10 * time.Second)
	}
	for name, test := range map[string]struct {
		nodes       int
		losesLeader bool
		// miss lets the time pass that the forked voters lack. changesLeader: they elect twice.
		miss          func(w *world, leader *process)
		changesLeader bool
		// needsRecovery: only one voter has the true log.
		needsRecovery bool
	}{
		"to the third voter":               {nodes: 3, miss: aMinute, needsRecovery: true},
		"for one entry":                    {nodes: 3, miss: oneEntry, needsRecovery: true},
		"just after an expiry":             {nodes: 3, miss: anExpiry, needsRecovery: true},
		"after another election":           {nodes: 3, miss: aMinute, changesLeader: true, needsRecovery: true},
		"in the same term":                 {nodes: 3, miss: twoElections, changesLeader: true, needsRecovery: true},
		"to the present voters":            {nodes: 4, miss: aMinute},
		"to a voter that it does not know": {nodes: 4, miss: aMinute, losesLeader: true, needsRecovery: true},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, setup{nodes: test.nodes}, func(w *world) {
				first := w.leader()
				firstTerm := first.replica.leader.term
				forked := w.forkLog(func() { test.miss(w, first) })
				intact := w.logsOf(w.others(forked...))
				if test.changesLeader {
					w.swapLeader(forked)
				}
				if test.losesLeader {
					first.node.Crash()
				}
				w.At(w.Now()+time.Second/2, w.Heal)
				// Only the intact log has the expiry of this session, so its leader would begin with a new token.
				expired := w.processes[forked[0]]
				fork, lastToken := expired.replica, expired.session.lastToken
				for range repairLimit / time.Second {
					w.run(time.Second)
					if expired.remaining() > 0 && (test.needsRecovery || expired.session.lastToken == lastToken) {
						w.t.Fatalf("the second leader has given a lease\n%s", w.describe())
					}
				}
				if fork.lastCommand.term > firstTerm {
					w.t.Fatalf("the second leader has committed a command\n%s", w.describe())
				}
				if !slices.Equal(w.logsOf(w.others(forked...)), intact) {
					w.t.Fatalf("an intact log was discarded\n%s", w.describe())
				}
				if test.needsRecovery {
					w.run(stuckIntervals * time.Second)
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

func TestLeaderFromARestoredDiskStepsDownForTheWordOfAClient(t *testing.T) {
	testenv.Slow(t)
	scenario(t, setup{nodes: 5, config: func(n *sim.Node) Config { return Config{Expect: 4 * min(n.Index(), 1)} }}, func(w *world) {
		client := w.Nodes()[0]
		forked := w.forkLog(func() { w.run(time.Minute) })
		each(w.others(client, forked[0], forked[1]), (*sim.Node).Crash)
		w.Heal()
		if w.run(repairLimit); w.leader() != nil || !w.isNoneHeld() {
			w.t.Errorf("the former voters go on\n%s", w.describe())
		}
	})
}

// Its holders have been at work since, so the fork is the lesser loss, however short its log is.
func TestForkThatHasGrantedLocksStays(t *testing.T) {
	testenv.Slow(t)
	for _, drops := range []int{0, 30} {
		scenario(t, setup{nodes: 3}, func(w *world) {
			forked := w.forkLog(func() {
				w.run(time.Minute)
				for range drops {
					w.provokeWrite()
					w.run(time.Second)
				}
			})
			logs := w.logsOf(forked)
			w.isUnwatched = true // forgotten grants break the order of tokens
			w.run(time.Minute)
			clear(w.holders[:])
			w.isUnwatched = false
			w.until("the grants of the fork", w.isAllHeld, time.Second)
			third := w.processes[w.others(forked...)[0]]
			w.Heal()
			if w.run(repairLimit); third.reporter.discarded == "" {
				w.t.Errorf("the third voter has kept its log\n%s", w.describe())
			}
			if w.wantVoters(3); !slices.Equal(w.logsOf(forked), logs) {
				w.t.Errorf("a working voter has discarded its log\n%s", w.describe())
			}
		})
	}
}

func TestLeasesOutlastARestartWhileAVoterIsDown(t *testing.T) {
	scenario(t, setup{nodes: 4, config: func(n *sim.Node) Config { return Config{Expect: 3 * min(n.Index(), 1)} }}, func(w *world) {
		client, voters := w.running()[0], w.Nodes()[1:]
		w.until("a fresh lease", func() bool { return client.remaining() > 3500*time.Millisecond }, repairLimit)
		each(voters, (*sim.Node).Crash)
		each(voters[:2], (*sim.Node).Start)
		if w.run(repairLimit); client.reporter.leasesLost > 0 {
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

func TestLeaderBehindItsFollowerDiscardsItsLog(t *testing.T) {
	for name, test := range map[string]struct {
		entriesAhead, commandsBehind uint64
		discards                     bool
	}{
		"the same log":             {},
		"a further empty entry":    {entriesAhead: 1, discards: true},
		"a fork without a command": {entriesAhead: 1, commandsBehind: 1},
	} {
		w := readyWorld(t, setup{nodes: 3})
		p := w.leader()
		r, follower := p.replica, w.processes[w.others(p.node)[0]]
		w.must(w.on(p.node, func(ctx context.Context) error {
			m, _ := proto.Marshal(&raftpb.Message{Type: new(raftpb.MsgAppResp), Term: &r.leader.term, Index: new(p.log.Last() + test.entriesAhead)})
			batch := &quorumv1.Batch{Group: p.id(), From: follower.candidateID(), To: r.id, Data: protowire.AppendBytes(nil, m)}
			r.addHistory(batch)
			batch.CommandIndex -= test.commandsBehind
			_, err := p.handleBatch(ctx, batch)
			return err
		}))
		if discards := p.reporter.discarded == errForked.Error(); discards != test.discards || discards == (p.replica == r) {
			t.Errorf("%s: want a discarded log: %v\n%s", name, test.discards, w.describe())
		}
	}
}

func TestFollowerGivesWayOnlyToACommandThatCannotFollow(t *testing.T) {
	w := readyWorld(t, setup{nodes: 3})
	w.run(repairLimit)
	w.swapLeader([]*sim.Node{w.leader().node, w.others(w.leader().node)[0]})
	w.run(time.Second)
	r := w.processes[w.others(w.leader().node)[0]].replica
	last, empty := r.lastCommand, position{r.appliedTerm, r.applied}
	w.must(r.g.log.Compact(last.index))
	for name, test := range map[string]struct {
		command position
		want    bool
	}{
		"the same":                         {last, false},
		"an earlier one":                   {position{last.term, last.index - 1}, false},
		"the next one":                     {position{empty.term, empty.index + 1}, false},
		"a snapshot up to the empty entry": {empty, false},
		"in place of the empty entry":      {position{last.term, empty.index}, true},
		"an earlier term behind it":        {position{last.term, empty.index + 1}, true},
		"a later term in the snapshot":     {position{empty.term, last.index - 1}, true},
	} {
		if got := r.mustGiveWay(history{empty.term, test.command}); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
