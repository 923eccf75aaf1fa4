package quorum

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"go.etcd.io/raft/v3"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
	"github.com/hearsay-gossip/hearsay/wire"
)

// leader is the state that only the Raft leader has. It lives in memory, for one term. This file keeps the time: whether
// the leader may give leases, and when a session has expired. leader_renewal.go responds to renewals, leader_commands.go
// changes the lock table, and leader_voters.go changes the voters.
//
// Leases are given without a write to the log. That is safe because of two rules, which locktable.Table proves:
//   - A lease ends at most LeaseIntervals after the start of a round of heartbeats that a majority has confirmed. Any later
//     leader is elected after that start.
//   - A leader expires a session only after ExpiryIntervals without a renewal, counted from no earlier than its own
//     election. That is longer, so the leases of all earlier leaders are over too.
type leader struct {
	g    *Group
	r    *replica
	term uint64
	// servingSince is the monotonic time since which processes could renew with this leader: its election, or the end of
	// its last time without a majority. The silence of a session counts from no earlier than this.
	servingSince time.Duration
	// oldLeases delays the first grants (leader_oldleases.go).
	oldLeases oldLeases
	// confirmed is the start of the latest round of heartbeats that a majority has confirmed.
	confirmed    instant
	hasConfirmed bool
	// reconfiguredAt is the monotonic time at which this leader last applied a change of voters, or 0.
	reconfiguredAt time.Duration

	// processes has the processes that have renewed in this term, by the key of their session.
	processes map[uint64]*processState
	// expiring has the keys of the sessions whose expiry is decided, but not applied yet. They get no lease.
	expiring map[uint64]bool
	queues   queues
	// writes has the values of locks that the next command will store.
	writes []quorumv1.Values
	// mayNeedCommand is true if something has happened that may require a change of the table.
	mayNeedCommand bool
	// mustReconfigure is true if something has happened that may require a change of voters.
	mustReconfigure bool
	// hasWokenSessions is true once this leader has called on the sessions to renew with it.
	hasWokenSessions bool
	// hasMetCandidates is true once the expected number of candidates have renewed with this leader. A new group grants
	// nothing before that, so a group founded in error by too few does no harm.
	hasMetCandidates bool
	// removed has the Raft IDs of the voters that will not return, according to Group.Remove.
	removed []uint64
}

// processState is what the leader knows of a process that has renewed in this term.
type processState struct {
	// wishes has the locks that the process has dropped, and its settings. Its Version is 0 until the process has sent them.
	// Its Wants are in leader.queues instead.
	wishes quorumv1.Wishes
	// seenAt is the monotonic time of the last renewal.
	seenAt time.Duration
	// beganAt is when its first renewal arrived, and wasNew is true if its session had no lease and no lock before that.
	beganAt time.Duration
	wasNew  bool
	// directAt is the time of the last renewal that no other voter had to relay. A voter needs such a direct link.
	directAt time.Duration
	// proposedInterval is the probe interval that this leader has last proposed for the session, or 0. The table may not
	// have it yet.
	proposedInterval time.Duration
	// acknowledgedIntent is the process's intent, such as to drain or to leave, for which the voters need no further change.
	acknowledgedIntent quorumv1.Intent
	// isOfProcess is true once a renewal has shown that this is the main session of a process, and not that of a lock with a TTL.
	isOfProcess bool
	// abandonedUntil is when the process will release a lock whose client has gone, or 0 (ttl_stranded.go).
	abandonedUntil time.Duration
	// isFreed is true if an operator has freed that lock since the last renewal.
	isFreed bool
}

// maxAgeIntervals is the age (see leader.age) beyond which a leader gives no leases, because it may have been deposed.
const maxAgeIntervals = 2

// newLeader begins the leadership of a replica that has just won term.
func newLeader(r *replica, term uint64) *leader {
	g, now := r.g, r.g.now.monotonic
	l := &leader{g: g, r: r, term: term, servingSince: now, processes: map[uint64]*processState{}, expiring: map[uint64]bool{}}
	l.queues = newQueues()
	l.oldLeases = r.oldLeasesAtElection()
	r.noteLeader(r.id, term, g.interval)
	g.reporter.elections++
	g.node.Logger().Info("is the Raft leader of the quorum", "term", term)
	l.beginRound()
	return l
}

// tick sends the heartbeats, and checks whether a wait or a session has run out.
func (l *leader) tick() {
	l.r.noteLeader(l.r.id, l.term, l.g.interval)
	l.r.raft.Tick()
	// A member knows of a change of voters that this log lacks, so a disk was restored (raft_rollback.go).
	if l.awaitsVoter() && l.g.isOutdated(l.g.log.Last()) {
		l.stepDown()
	}
	l.r.noteRole()
	if l.r.leader != l {
		return
	}
	l.beginRound()
	l.reviewOldLeases()
	needsChange := func(s *locktable.Session) bool { return l.isSilent(s) || l.needsOtherInterval(s) }
	if l.r.table.Phase == quorumv1.PhaseForming || slices.ContainsFunc(l.r.table.Sessions(), needsChange) {
		l.mayNeedCommand = true
	}
	l.mustReconfigure = true
}

// round identifies a round of heartbeats. It is passed to Raft's ReadIndex, which returns it when a majority has
// responded.
type round struct {
	// Term is the term in which the round began.
	Term uint64
	// Monotonic is the start of the round on the leader's monotonic clock.
	Monotonic time.Duration
	// Wall is the start on its wall clock.
	Wall time.Duration
}

// beginRound asks Raft to confirm the leadership with a majority. Raft does so only once an entry of this term is
// committed.
func (l *leader) beginRound() {
	encoded, _ := binary.Append(nil, binary.LittleEndian, round{l.term, l.g.now.monotonic, l.g.now.wall}) // its size is fixed
	l.r.raft.ReadIndex(encoded)
}

// confirm records the rounds that Raft has confirmed.
func (l *leader) confirm(reads []raft.ReadState) {
	for _, read := range reads {
		var begun round
		_, err := binary.Decode(read.RequestCtx, binary.LittleEndian, &begun)
		if err != nil || begun.Term != l.term {
			continue
		}
		if l.hasConfirmed && l.age() > maxAgeIntervals*l.g.interval {
			l.servingSince = l.g.now.monotonic // nobody could renew meanwhile
		}
		l.confirmed = instant{begun.Monotonic, begun.Wall}
		l.hasConfirmed = true
	}
}

// age returns the time since this replica was last certain to be the leader: since the start of the latest confirmed
// round.
func (l *leader) age() time.Duration { return l.g.now.since(l.confirmed) }

// isCurrent reports whether the leader may speak for the group. l may be nil. The leader must have applied an entry of
// its own term, because until then an expiry that an earlier leader has proposed may still take effect.
func (l *leader) isCurrent() bool {
	if l == nil || l.r.appliedTerm != l.term {
		return false
	}
	return l.hasConfirmed && l.age() <= maxAgeIntervals*l.g.interval
}

// isSilent reports whether a session has not renewed for so long that all its leases are over, from this leader and from
// earlier ones. It uses the session's interval in the table, on which all leaders agree.
func (l *leader) isSilent(s *locktable.Session) bool {
	return l.silence(s) > locktable.ExpiryIntervals*locktable.Interval(s.Period)
}

// silence returns for how long a session has not renewed, although it could have renewed with this leader.
func (l *leader) silence(s *locktable.Session) time.Duration {
	since := l.servingSince
	if c := l.processes[s.Key]; c != nil {
		since = max(since, c.seenAt)
	}
	return l.g.ago(since)
}

// intervalOf returns the interval that the session of c should have: the longer of the process's and the leader's.
func (l *leader) intervalOf(c *processState) time.Duration {
	return max(locktable.Interval(c.wishes.Period), l.g.interval).Truncate(time.Microsecond)
}

// needsOtherInterval reports whether the interval of a session in the table should change. A longer interval only delays
// the expiry, which is always safe. A shorter one must wait until the leases of earlier leaders are over, unless the
// process has said that it will never use a lease again (IsFinal).
func (l *leader) needsOtherInterval(s *locktable.Session) bool {
	c := l.processes[s.Key]
	present := locktable.Interval(s.Period)
	if c == nil || c.wishes.Version == 0 {
		return false
	}
	if wanted := l.intervalOf(c); wanted >= present {
		return wanted > present
	}
	return c.wishes.IsFinal || l.g.ago(l.servingSince) > locktable.ExpiryIntervals*present
}

// isRecent reports whether a renewal of c at the time at is so recent that the next one is not overdue.
func (l *leader) isRecent(c *processState, at time.Duration) bool {
	return l.g.ago(at) < l.intervalOf(c)*3/2
}

// wake tells a member to renew now. A failure is harmless, because the member renews within a probe interval anyway.
func (l *leader) wake(member string) {
	g := l.g
	group := l.g.id()
	if member == g.node.ID() {
		g.session.wake(member)
		return
	}
	g.node.Go(func() {
		_, _ = call(context.Background(), g, g.interval, wakeMethod, member, &wire.UInt64Value{Value: group})
	})
}

// wakeAll wakes all sessions. In a large group it wakes only voters and learners, so that the other renewals stay spread
// out.
func (l *leader) wakeAll() {
	for _, s := range l.r.table.Sessions() {
		p := l.g.adverts.byMember[s.Member]
		hasLog := p != nil && l.r.isVoterOrLearner(p.Replica)
		if hasLog || !l.g.isLarge() {
			l.wake(s.Member)
		}
	}
}
