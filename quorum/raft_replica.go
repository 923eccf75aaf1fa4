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

// replica runs etcd's Raft on a candidate, and applies the committed entries to the lock table. It is idle until the Raft
// leader makes it a learner. Group.do drives it through stepReplica.
//
// Raft runs with asynchronous storage writes: it asks for appends and applications in messages, each of which carries the
// responses to deliver when the work is done. Inputs go through runRaft, which contains Raft's panics.
type replica struct {
	g *Group
	// id is the Raft ID. It is random, and is never used with another log.
	id   uint64
	raft *raft.RawNode

	// table has the sessions and locks, as of the entry applied.
	table *locktable.Table
	// conf has the Raft IDs of the voters and learners, as of the same entry.
	conf *raftpb.ConfState
	// confIndex is the index of the entry that last changed conf, or of a later snapshot from which conf was restored.
	confIndex uint64
	// applied is the index of the last applied entry.
	applied uint64
	// appliedTerm is the term of that entry.
	appliedTerm uint64
	// snapshotIndex is the index of the last entry in the latest snapshot.
	snapshotIndex uint64
	// bytesUntilSnapshot is the size of that snapshot, less that of the entries applied since. The next snapshot waits until it is
	// used up, so that a large table does not make each entry cost more.
	bytesUntilSnapshot int
	// lastCommand is the last applied entry that is not empty, or the end of a restored snapshot.
	lastCommand position

	// predecessorEndsAt is the monotonic time by which the ordinary leases of any earlier group are over, if this group is new
	// (leader_oldleases.go).
	predecessorEndsAt time.Duration
	// election times this replica's campaigns (raft_election.go).
	election election
	// outage records the last long time without a leader (raft_rollback.go).
	outage outage
	// links carries messages to and from other replicas (raft_links.go).
	links links
	// leader is nil unless this replica leads.
	leader *leader
}

const (
	// checkQuorumBeats is the number of heartbeats within which a leader must hear from a majority, or step down.
	checkQuorumBeats = 2 * beatsPerInterval
	// snapshotEntries is the least number of applied entries after which a snapshot is taken.
	snapshotEntries = 256
	// keptEntries is the number of entries that stay in memory after a snapshot, for followers that are a little behind.
	keptEntries = 16
	// maxInflight limits the unacknowledged appends to one follower.
	maxInflight = 8
)

// startReplica starts Raft on g.log, if the member is a candidate and has a group.
func (g *Group) startReplica() {
	if !g.hasGroup() || !g.offersVote() {
		return
	}
	r := &replica{g: g, id: g.candidateID(), table: locktable.New(), links: newLinks()}
	r.election = election{interval: g.interval, quietSince: g.now.monotonic, heardAt: longAgo, term: g.log.HardState().GetTerm()}
	r.predecessorEndsAt = g.in(foundingIntervals * g.interval) // the group was founded before now
	g.replica = r
	r.runRaft(func() (err error) {
		snapshot, _ := g.log.Snapshot()
		if err := r.restore(snapshot); err != nil {
			return err
		}
		r.raft, err = raft.NewRawNode(&raft.Config{
			ID:                 r.id,
			Storage:            g.log,
			Applied:            r.applied,
			Logger:             silentLogger,
			ElectionTick:       checkQuorumBeats,
			HeartbeatTick:      1,
			MaxSizePerMsg:      partBytes / 4,
			MaxInflightMsgs:    maxInflight,
			PreVote:            true,
			CheckQuorum:        true,
			AsyncStorageWrites: true,
			// Leases need these two settings. Only the leader that has timed a session's silence may propose its expiry. A
			// forwarded proposal could reach a newer leader that has just renewed the session.
			StepDownOnRemoval:         true,
			DisableProposalForwarding: true,
		})
		return err
	})
}

// stopReplica stops Raft. It remembers the table's last token, so that a later group grants greater ones.
func (g *Group) stopReplica() {
	if g.replica != nil {
		g.holdings.raiseFloor(g.replica.table.LastToken)
		g.replica = nil
	}
}

// stepReplica lets Raft do the work that is due, and sends its messages. It returns the monotonic time at which the
// election timer needs another call, or never.
func (g *Group) stepReplica(isTick bool) (next time.Duration) {
	r := g.replica
	if r == nil || g.standsAside() {
		return never
	}
	next = never
	r.runRaft(func() error {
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

// advance handles Raft's output, and lets a leader propose more, until nothing is left. Messages for other replicas
// collect in links.outbox.
func (r *replica) advance() error {
	for {
		for r.raft.HasReady() {
			if err := r.handleReady(r.raft.Ready()); err != nil {
				return err
			}
		}
		if r.leader != nil {
			r.leader.proposeChanges()
		}
		if !r.raft.HasReady() {
			return nil
		}
	}
}

// handleReady handles one batch of Raft's output.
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
	// Requests for votes wait until the new term is on the disk. Otherwise this replica could win the term, crash, and
	// win the same term again.
	if len(requestsForVotes) > 0 {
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

// store adds Raft's entries, snapshot and hard state to the log in memory, and queues their write. The responses, which
// acknowledge entries or grant a vote, are delivered only when the write is durable.
func (r *replica) store(m *raftpb.Message) error {
	g := r.g
	before := g.log.HardState()
	hardState := &raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}
	change := raftlog.Change{Snapshot: m.Snapshot, Entries: m.Entries, HardState: hardState}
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
	r.runRaft(func() error {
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

// restore replaces the table and the configuration with the content of a snapshot.
func (r *replica) restore(snapshot *raftpb.Snapshot) error {
	table, err := locktable.Restore(snapshot.GetData())
	if err != nil {
		return fmt.Errorf("its snapshot is invalid: %w", err)
	}
	metadata := snapshot.GetMetadata()
	r.table = table
	r.conf = metadata.GetConfState()
	r.applied = metadata.GetIndex()
	r.appliedTerm = metadata.GetTerm()
	r.confIndex = r.applied
	r.snapshotIndex = r.applied
	r.bytesUntilSnapshot = len(snapshot.GetData())
	r.lastCommand = position{r.appliedTerm, r.applied}
	return nil
}

// applyAll applies the committed entries in m, and takes a snapshot if one is due.
func (r *replica) applyAll(m *raftpb.Message) error {
	for _, e := range m.Entries {
		if err := r.apply(e); err != nil {
			return fmt.Errorf("its entry %d is invalid: %w", e.GetIndex(), err)
		}
	}
	isLogLong := r.applied >= r.snapshotIndex+snapshotEntries && r.bytesUntilSnapshot == 0
	// Each change of the configuration needs a snapshot at once, because a new learner refuses a snapshot that does not
	// name it. Saving the snapshot also records that the change is committed. Without that, the new voters would still
	// need the old ones after a restart.
	if r.confIndex > r.snapshotIndex || isLogLong {
		encoded := r.table.Snapshot()
		if _, err := r.g.log.CreateSnapshot(r.applied, r.conf, encoded); err != nil {
			return err
		}
		r.snapshotIndex = r.applied
		r.bytesUntilSnapshot = len(encoded)
		_ = r.g.log.Compact(max(r.applied, keptEntries) - keptEntries) // it fails if there is nothing to remove
		r.g.saveWhole()
	}
	r.deliver(m.Responses)
	return nil
}

// apply applies one committed entry. A configuration change carries a command for the table in its context.
func (r *replica) apply(e *raftpb.Entry) error {
	r.applied = e.GetIndex()
	r.appliedTerm = e.GetTerm()
	r.bytesUntilSnapshot = max(r.bytesUntilSnapshot-len(e.Data), 0)
	encoded := e.Data
	if len(encoded) > 0 {
		r.lastCommand = position{r.appliedTerm, r.applied}
	}
	if e.GetType() == raftpb.EntryConfChangeV2 {
		change := new(raftpb.ConfChangeV2)
		if err := proto.Unmarshal(e.Data, change); err != nil {
			return err
		}
		r.conf = r.raft.ApplyConfChange(change)
		r.confIndex = r.applied
		encoded = change.Context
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

// isVoter reports whether the Raft ID votes, in either half of a joint configuration.
func (r *replica) isVoter(id uint64) bool {
	return slices.Contains(r.conf.GetVoters(), id) || slices.Contains(r.conf.GetVotersOutgoing(), id)
}

// voters describes the voters. During a change, these are the old and the new ones.
func (r *replica) voters() []quorumv1.Voter {
	return slices.DeleteFunc(slices.Clone(r.table.Voters), func(v quorumv1.Voter) bool { return !r.isVoter(v.Replica) })
}
