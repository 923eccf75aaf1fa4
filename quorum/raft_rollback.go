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

// Raft assumes that no disk returns to an earlier state. A voter whose disk is restored from a backup forgets entries
// that it has acknowledged. It can then help to elect a leader that lacks committed entries, and the log forks: two
// replicas commit different entries at one index. A voter usually learns that from the beats that others remember (raft_beats.go).
// This file has three more defences, for a copy that is too recent for that, or whose witnesses are out of reach:
//   - Replicas compare their logs with each batch of messages, and one side of a fork discards its log (mustGiveWay,
//     checkHistory).
//   - Nobody votes for a log that lacks a known change of voters (isOutdated).
//   - After an outage, a new leader waits a while for all voters, and not just for a majority (awaitsVoter).
//
// They work only if a member that knows better is within reach, so they are no guarantee. A "command" is an entry that is
// not empty.

// The reasons to discard a log. They complete a sentence about the log in a finding.
var (
	errRolledBack = errors.New("it lacks entries that this member has confirmed, so the disk was restored from a backup or has lost writes")
	errForked     = errors.New("it contradicts what another member has committed, so a voter's disk was restored from a backup or has lost writes")
)

// position identifies an entry of a log.
type position struct{ term, index uint64 }

// isAfter compares by term, and then by index.
func (p position) isAfter(other position) bool {
	if p.term != other.term {
		return p.term > other.term
	}
	return p.index > other.index
}

// history is what each batch tells of its sender's log. Of two logs that contradict each other, the one with the later command
// stays. The empty entry of a new leader is no command, so a fork loses for as long as it has decided nothing.
type history struct {
	// term is the sender's present Raft term.
	term uint64
	// lastCommand is the position of the last command that the sender has applied.
	lastCommand position
}

func historyOf(b *quorumv1.Batch) history {
	return history{b.Term, position{b.CommandTerm, b.CommandIndex}}
}

func (r *replica) addHistory(b *quorumv1.Batch) {
	b.Term = r.raft.BasicStatus().GetTerm()
	b.CommandTerm = r.lastCommand.term
	b.CommandIndex = r.lastCommand.index
}

// mustGiveWay reports whether this replica must discard its log: another replica has applied a later command, and this
// log cannot simply be lagging behind that command.
func (r *replica) mustGiveWay(other history) bool {
	command, log := other.lastCommand, r.g.log
	mustHaveIt := r.leader != nil && r.leader.term >= other.term // a leader has all that was committed up to its term
	switch {
	case !command.isAfter(r.lastCommand):
		return false
	case command.index <= r.lastCommand.index, mustHaveIt && command.index > log.Last():
		// This log has applied an older command at or after that index, or belongs to a leader and is too short.
		return true
	case command.index > r.applied && !mustHaveIt:
		// The command may still arrive, unless its term is already over in this log. Terms never fall along a log.
		return command.term < r.appliedTerm
	}
	// This log must already contain the command. Term fails for an entry in the snapshot, which proves nothing.
	term, err := log.Term(command.index)
	return err == nil && term != command.term
}

// checkHistory returns an error if m proves that this log and the sender's cannot both be the group's. If Raft got such a
// message, it would panic, or repeat a rejected message without end.
func (r *replica) checkHistory(m *raftpb.Message) error {
	log := r.g.log
	switch m.GetType() {
	case raftpb.MsgHeartbeat:
		// A leader sends a commit index only up to what this follower has acknowledged.
		if m.GetCommit() > log.Last() {
			return errRolledBack
		}
	case raftpb.MsgApp:
		// A leader must agree with every entry that this replica has committed.
		own := log.HardState()
		if m.GetTerm() >= own.GetTerm() && m.GetIndex() <= own.GetCommit() {
			if term, err := log.Term(m.GetIndex()); err == nil && term != m.GetLogTerm() {
				return errForked
			}
		}
	case raftpb.MsgAppResp:
		// A follower cannot acknowledge more entries than its leader has.
		isFromFollower := r.leader != nil && m.GetTerm() == r.leader.term
		if isFromFollower && !m.GetReject() && m.GetIndex() > log.Last() {
			return errForked
		}
	}
	return nil
}

// isOutdated reports whether a log ends before a change of voters of which this member has heard. Raft would not elect such a log,
// unless a voter has forgotten the change with a restored disk. The former voters could then go on beside the present ones.
func (g *Group) isOutdated(lastIndex uint64) bool { return lastIndex < g.session.votersIndex }

// outageIntervals is the number of probe intervals after the start of a partition from which the other side may expire a
// session. It is one less than the expiry, because the session's last renewal may be an interval older than the
// partition.
const outageIntervals = locktable.ExpiryIntervals - 1

// outage records the end of a time in which a replica heard of no leader, either since its start or for more than
// outageIntervals. Locks may have passed to other holders in that time, without its knowledge.
type outage struct {
	// term is the term of the first leader after the outage.
	term uint64
	// waitsUntil is the monotonic time until which leaders wait for all voters. Followers keep it too, in case they are
	// elected meanwhile.
	waitsUntil time.Duration
}

// noteOutage is called when a leader is heard in term, before that is recorded. It starts the wait if this ends an
// outage.
func (r *replica) noteOutage(term uint64) {
	if g := r.g; g.ago(r.election.heardAt) > outageIntervals*r.election.interval {
		r.outage = outage{term, g.in(locktable.ExpiryIntervals * g.interval)}
	}
}

// followsOutage reports whether the wait after an outage is still running. A command from a term after the outage ends it
// early, because its leader has then finished waiting, or had no need to wait.
func (r *replica) followsOutage() bool {
	return r.lastCommand.term < r.outage.term && !r.g.isDue(r.outage.waitsUntil)
}

// awaitsVoter reports whether the leader is waiting for a voter after an outage. Meanwhile it proposes nothing, and gives
// no lease to sessions that may have expired. The missing voter may know that locks have passed to others, while the rest
// have missed that, or have forgotten it with a restored disk. A new command would make the outdated log win against that
// voter's.
func (l *leader) awaitsVoter() (isVoterMissing bool) {
	if l.r.followsOutage() && l.r.table.Phase != quorumv1.PhaseForming {
		l.r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
			if p.Match == 0 && l.r.isVoter(id) { // it has acknowledged no entry in this term
				isVoterMissing = true
			}
		})
	}
	return isVoterMissing
}

// stepDown ends the leadership. Raft has no method for that, so stepDown ticks it until CheckQuorum finds that no
// majority has responded.
func (l *leader) stepDown() {
	for i := 0; i < 2*checkQuorumBeats && l.r.raft.BasicStatus().RaftState == raft.StateLeader; i++ {
		l.r.raft.Tick()
	}
}
