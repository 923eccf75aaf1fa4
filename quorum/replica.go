package quorum

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
	"github.com/hearsay-gossip/hearsay/quorum/internal/raftlog"
)

// replica runs Raft on a candidate, and applies its entries. It is idle until the leader makes it a learner.
type replica struct {
	g    *Group
	id   uint64
	raft *raft.RawNode

	// table and conf are the result of the entries up to applied. confIndex is at or behind the last change of conf.
	table                *locktable.Table
	conf                 *raftpb.ConfState
	confIndex            uint64
	applied, appliedTerm uint64
	snapshotIndex        uint64
	// lastCommand is the last applied entry that is not empty, or the end of a restored snapshot.
	lastCommand position

	election election
	outage   outage
	links    links
	// leader is nil unless this replica leads.
	leader *leader
}

const (
	// checkQuorumBeats without answers of a majority make a leader step down.
	checkQuorumBeats = 2 * beatsPerPeriod
	// A snapshot is taken after snapshotEntries. keptEntries stay in memory for followers that are a little behind.
	snapshotEntries = 256
	keptEntries     = 16
	maxInflight     = 8
)

func (g *Group) startReplica() {
	if g.id() == 0 || g.candidacy() == 0 {
		return
	}
	r := &replica{g: g, id: g.candidacy(), table: locktable.New(), links: newLinks()}
	r.election = election{period: g.period, quietSince: g.now.monotonic, ledAt: longAgo, term: g.log.HardState().GetTerm()}
	g.replica = r
	r.guard(func() (err error) {
		snapshot, _ := g.log.Snapshot()
		if err := r.restore(snapshot); err != nil {
			return err
		}
		r.raft, err = raft.NewRawNode(&raft.Config{
			ID: r.id, Storage: g.log, Applied: r.applied, Logger: silentLogger,
			ElectionTick: checkQuorumBeats, HeartbeatTick: 1, MaxSizePerMsg: partBytes / 4, MaxInflightMsgs: maxInflight,
			PreVote: true, CheckQuorum: true, AsyncStorageWrites: true,
			// Leases need these two: only a leader that counts the time of a session may propose its expiry.
			StepDownOnRemoval: true, DisableProposalForwarding: true,
		})
		return err
	})
}

func (g *Group) stopReplica() {
	if g.replica != nil {
		g.holdings.raiseFloor(g.replica.table.LastToken)
		g.replica = nil
	}
}

// stepReplica does the work that is due, and returns the time of the next.
func (g *Group) stepReplica(isTick bool) (next time.Duration) {
	r := g.replica
	if r == nil {
		return never
	}
	next = never
	r.guard(func() error {
		if err := r.advance(); err != nil {
			return err
		}
		if r.leader == nil {
			next = r.stepElection()
		} else if isTick {
			r.leader.tick()
		}
		if err := r.advance(); err != nil {
			return err
		}
		r.send()
		return nil
	})
	return next
}

// advance handles all output of Raft. Messages for others wait in links.
func (r *replica) advance() error {
	for {
		for r.raft.HasReady() {
			if err := r.handleReady(r.raft.Ready()); err != nil {
				return err
			}
		}
		if r.leader != nil {
			r.leader.govern()
		}
		if !r.raft.HasReady() {
			return nil
		}
	}
}

func (r *replica) handleReady(ready raft.Ready) (err error) {
	r.noteRole()
	if r.leader != nil {
		r.leader.confirm(ready.ReadStates)
	}
	var requestsForVotes []*raftpb.Message
	for _, m := range ready.Messages {
		if r.g.replica != r {
			return errors.New("the replica has stopped")
		}
		switch m.GetType() {
		case raftpb.MsgStorageAppend:
			err = r.store(m)
		case raftpb.MsgStorageApply:
			err = r.applyAll(m)
		case raftpb.MsgVote:
			requestsForVotes = append(requestsForVotes, m)
		default:
			r.links.outbox = append(r.links.outbox, m)
		}
		if err != nil {
			return err
		}
	}
	if len(requestsForVotes) > 0 { // they wait for the disk, so that no restart can win the same term again
		r.g.save(nil, func() { r.deliver(requestsForVotes) })
	}
	r.noteRole()
	return nil
}

// noteRole begins or ends the leadership. Call it after anything that can change the term.
func (r *replica) noteRole() {
	switch status := r.raft.BasicStatus(); {
	case status.RaftState != raft.StateLeader:
		r.leader = nil
	case r.leader == nil || r.leader.term != status.GetTerm():
		r.leader = newLeader(r, status.GetTerm())
	}
}

// store adds to the log. The answers that promise it wait for the disk.
func (r *replica) store(m *raftpb.Message) error {
	g := r.g
	before := g.log.HardState()
	change := raftlog.Change{Snapshot: m.Snapshot, Entries: m.Entries, HardState: &raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}}
	if err := g.log.Store(change); err != nil {
		return fmt.Errorf("%w (%w)", errContradicts, err)
	}
	var record *quorumv1.Record
	if !raft.IsEmptySnap(m.Snapshot) {
		if err := r.restore(m.Snapshot); err != nil {
			return err
		}
		g.saveWhole()
	} else if raft.MustSync(g.log.HardState(), before, len(m.Entries)) {
		record = g.log.Delta(m.Entries)
	}
	g.save(record, func() { r.deliver(m.Responses) })
	return nil
}

// deliver passes on the messages that have waited for the disk or the table.
func (r *replica) deliver(messages []*raftpb.Message) {
	r.guard(func() error {
		for _, m := range messages {
			if m.GetTo() != r.id {
				r.links.outbox = append(r.links.outbox, m)
			} else {
				_ = r.raft.Step(m) // it fails if this replica has been removed
			}
		}
		return nil
	})
}

func (r *replica) restore(snapshot *raftpb.Snapshot) error {
	table, err := locktable.Restore(snapshot.GetData())
	if err != nil {
		return fmt.Errorf("its snapshot is invalid: %w", err)
	}
	metadata := snapshot.GetMetadata()
	r.table, r.conf, r.applied, r.appliedTerm = table, metadata.GetConfState(), metadata.GetIndex(), metadata.GetTerm()
	r.confIndex, r.snapshotIndex = r.applied, r.applied
	r.lastCommand = position{r.appliedTerm, r.applied}
	return nil
}

func (r *replica) applyAll(m *raftpb.Message) error {
	for _, e := range m.Entries {
		if err := r.apply(e); err != nil {
			return fmt.Errorf("its entry %d is invalid: %w", e.GetIndex(), err)
		}
	}
	// A learner refuses a snapshot that does not name it. Saving it also saves that the change is committed, without which the
	// new voters would still need the old ones after a restart.
	if r.confIndex > r.snapshotIndex || r.applied >= r.snapshotIndex+snapshotEntries {
		if _, err := r.g.log.CreateSnapshot(r.applied, r.conf, r.table.Snapshot()); err != nil {
			return err
		}
		r.snapshotIndex = r.applied
		_ = r.g.log.Compact(max(r.applied, keptEntries) - keptEntries) // it fails if there is nothing to remove
		r.g.saveWhole()
	}
	r.deliver(m.Responses)
	return nil
}

func (r *replica) apply(e *raftpb.Entry) error {
	r.applied, r.appliedTerm = e.GetIndex(), e.GetTerm()
	encoded := e.Data
	if len(encoded) > 0 {
		r.lastCommand = position{r.appliedTerm, r.applied}
	}
	if e.GetType() == raftpb.EntryConfChangeV2 {
		change := new(raftpb.ConfChangeV2)
		if err := proto.Unmarshal(e.Data, change); err != nil {
			return err
		}
		r.conf, r.confIndex, encoded = r.raft.ApplyConfChange(change), r.applied, change.Context
		r.election.campaignAt = 0
	}
	command, err := locktable.Decode(encoded)
	if err != nil {
		return err
	}
	r.table.Apply(command)
	if r.leader != nil {
		r.leader.noteApplied(command)
	}
	return nil
}

func (r *replica) isVoter(id uint64) bool {
	return slices.Contains(r.conf.GetVoters(), id) || slices.Contains(r.conf.GetVotersOutgoing(), id)
}

// voters describes the voters. During a change, these are the old and the new ones.
func (r *replica) voters() []quorumv1.Voter {
	return slices.DeleteFunc(slices.Clone(r.table.Voters), func(v quorumv1.Voter) bool { return !r.isVoter(v.Replica) })
}
