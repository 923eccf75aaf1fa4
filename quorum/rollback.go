package quorum

import (
	"errors"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Raft assumes that no disk returns to an earlier state. This file has the defences for the case that one does. They work only if
// a member that knows better is within reach.

var (
	errRolledBack = errors.New("it lacks entries that this member has confirmed, so the disk was restored from a backup or has lost writes")
	errForked     = errors.New("it contradicts what another member has committed, so a voter's disk was restored from a backup or has lost writes")
)

// checkHistory returns an error if a message proves that the own log is not that of the group. Raft would panic, or repeat a
// rejected message without end.
func (r *replica) checkHistory(m *raftpb.Message) error {
	log := r.g.log
	switch m.GetType() {
	case raftpb.MsgHeartbeat:
		if m.GetCommit() > log.Last() {
			return errRolledBack
		}
	case raftpb.MsgApp: // has the leader another entry in place of a committed one?
		own := log.HardState()
		if m.GetTerm() >= own.GetTerm() && m.GetIndex() <= own.GetCommit() {
			if term, err := log.Term(m.GetIndex()); err == nil && term != m.GetLogTerm() {
				return errForked
			}
		}
	case raftpb.MsgAppResp: // has a follower committed more than its leader has?
		if r.leader != nil && m.GetTerm() == r.leader.term && !m.GetReject() && m.GetIndex() > log.Last() {
			return errForked
		}
	}
	return nil
}

// isOutdated reports whether a log ends before a change of voters of which this member has heard. Raft would not elect its owner,
// unless a voter has forgotten the change with a restored disk. The former voters could then go on beside the present ones.
func (g *Group) isOutdated(lastIndex uint64) bool { return lastIndex < g.session.votersIndex }

// awaitsVoter reports whether entries, and sessions that may have expired, must also wait for grantAt. A voter that has not
// answered may know that locks have passed to others, while the rest have missed that, or forgotten it with a restored disk.
// Further entries would hide that the log is outdated.
func (l *leader) awaitsVoter() (isVoterMissing bool) {
	if l.followsOutage && l.grantAt != 0 {
		l.r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
			isVoterMissing = isVoterMissing || p.Match == 0 && l.r.isVoter(id)
		})
	}
	return isVoterMissing
}

// stepDown lets Raft's time pass until it misses the answers of a majority. It has no call for that.
func (l *leader) stepDown() {
	for i := 0; i < 2*checkQuorumBeats && l.r.raft.BasicStatus().RaftState == raft.StateLeader; i++ {
		l.r.raft.Tick()
	}
}
