package quorum

import (
	"errors"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// Raft assumes that no disk returns to an earlier state. This file has the defences for the case that one does. They work only if
// a member that knows better is within reach.

var (
	errRolledBack = errors.New("it lacks entries that this member has confirmed, so the disk was restored from a backup or has lost writes")
	errForked     = errors.New("it contradicts what another member has committed, so a voter's disk was restored from a backup or has lost writes")
)

// position identifies an entry of a log.
type position struct{ term, index uint64 }

func (p position) isAfter(other position) bool {
	return p.term > other.term || p.term == other.term && p.index > other.index
}

// history is what each batch tells of its sender's log. Of two logs that contradict each other, the one with the later command
// stays. The empty entry of a new leader is no command, so a fork loses for as long as it has decided nothing.
type history struct {
	term        uint64
	lastCommand position
}

func historyOf(b *quorumv1.Batch) history {
	return history{b.Term, position{b.CommandTerm, b.CommandIndex}}
}

func (r *replica) addHistory(b *quorumv1.Batch) {
	b.Term, b.CommandTerm, b.CommandIndex = r.raft.BasicStatus().GetTerm(), r.lastCommand.term, r.lastCommand.index
}

// mustGiveWay reports whether another replica has applied a later command, for which the own log has no place.
func (r *replica) mustGiveWay(other history) bool {
	command, log := other.lastCommand, r.g.log
	mustHaveIt := r.leader != nil && r.leader.term >= other.term // a leader has all that was committed up to its term
	switch {
	case !command.isAfter(r.lastCommand):
		return false
	case command.index <= r.lastCommand.index, mustHaveIt && command.index > log.Last():
		return true
	case command.index > r.applied && !mustHaveIt:
		return command.term < r.appliedTerm
	}
	term, err := log.Term(command.index) // it fails for an entry in the snapshot
	return err == nil && term != command.term
}

// checkHistory returns an error if a message proves that the own log and that of its sender cannot both be the group's. Raft
// would panic, or repeat a rejected message without end.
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

// outagePeriods after a split, a session can expire on the other side: its last renewal may be a period older than the split.
const outagePeriods = locktable.ExpiryPeriods - 1

// outage is a time in which a replica has heard of no leader since its start, or for outagePeriods.
type outage struct {
	// term is that of the leader that has ended it, and waitsUntil the end of that leader's wait for all voters.
	term       uint64
	waitsUntil time.Duration
}

// noteOutage is called before a leader is noted.
func (r *replica) noteOutage(term uint64) {
	if g := r.g; g.ago(r.election.ledAt) > outagePeriods*r.election.period {
		r.outage = outage{term, g.in(locktable.ExpiryPeriods * g.period)}
	}
}

// followsOutage reports whether the wait after an outage goes on. A command shows that a leader has ended it, or needed none.
func (r *replica) followsOutage() bool {
	return r.lastCommand.term < r.outage.term && !r.g.isDue(r.outage.waitsUntil)
}

// awaitsVoter reports whether entries, and sessions that may have expired, must wait after an outage. A voter that has not
// answered may know that locks have passed to others, while the rest have missed that, or forgotten it with a restored disk.
// Further entries would hide that the log is outdated.
func (l *leader) awaitsVoter() (isVoterMissing bool) {
	if l.r.followsOutage() && l.r.table.Phase != quorumv1.PhaseForming {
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
