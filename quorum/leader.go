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

// leader is what only the Raft leader knows, for one term. Package locktable has the rules that it follows, and their reasons.
type leader struct {
	g    *Group
	r    *replica
	term uint64
	// No session counts as silent before graceAt, and no lock is granted before grantAt.
	graceAt, grantAt time.Duration
	// confirmed is when the latest round of heartbeats began that a majority has answered, if hasConfirmed.
	confirmed    instant
	hasConfirmed bool

	// clients is by the key of the session. expiring has the sessions whose expiry is proposed.
	clients  map[uint64]*client
	expiring map[uint64]bool
	// tickets numbers the requests for locks, so that they are served in order.
	tickets uint64
	// writes wait for the next command.
	writes []quorumv1.Values
	// mustDispatch and mustReconfigure: something has happened that may need a command, or a change of voters.
	mustDispatch, mustReconfigure bool
	// hasGreeted: it has told all sessions of itself.
	hasGreeted bool
	// hasMet: the expected candidates have been there.
	hasMet bool
	// removed has the voters of which an operator has said that they will not return.
	removed []uint64
}

// client is a process that has renewed in this term.
type client struct {
	// wishes is empty until the process has sent them.
	wishes quorumv1.Wishes
	// tickets has the place in the queue for each wanted name.
	tickets map[string]uint64
	// seenAt is the time of the last renewal, and directAt that of the last one that needed no relay.
	seenAt, directAt time.Duration
	// proposedPeriod is the last one that this leader has proposed for the session, or 0. The table may not have it yet.
	proposedPeriod time.Duration
	// relievedFor is the intent that the present voters take into account.
	relievedFor quorumv1.Intent
}

const (
	// maxAgePeriods after its last confirmed round, a leader gives no more leases.
	maxAgePeriods = 2
	// A new group grants nothing while a lease of its predecessor could last. After a recovery, the members also need
	// time to move, and to report their tokens.
	foundingPeriods = locktable.ExpiryPeriods - stablePeriods
	recoveryPeriods = 10
	// A leader that has heard of none for coldPeriods lets all leases run out first. Raft does not need that. It is a second
	// defence if the leader owes its election to disks that were restored, and costs little, because most leases are over by then.
	coldPeriods = 3
)

func newLeader(r *replica, term uint64) *leader {
	g, now := r.g, r.g.now.monotonic
	l := &leader{g: g, r: r, term: term, graceAt: now, clients: map[uint64]*client{}, expiring: map[uint64]bool{}}
	switch isForming := r.table.Phase == quorumv1.PhaseForming; {
	case isForming && g.log.Identity.Charter.Epoch > 0:
		l.grantAt = g.in(recoveryPeriods * g.period)
	case isForming:
		l.grantAt = g.in(foundingPeriods * g.period)
	case g.ago(r.election.ledAt) > coldPeriods*r.election.period:
		l.grantAt = g.in(locktable.ExpiryPeriods * g.period)
	}
	r.noteLeader(r.id, term, g.period)
	g.reporter.elections++
	g.node.Logger().Info("is the Raft leader of the quorum", "term", term)
	l.beginRound()
	return l
}

// tick sends the heartbeats, and looks for what time has made due.
func (l *leader) tick() {
	l.r.noteLeader(l.r.id, l.term, l.g.period)
	l.r.raft.Tick()
	if l.awaitsVoter() && l.g.isOutdated(l.g.log.Last()) {
		l.stepDown()
	}
	l.r.noteRole()
	if l.r.leader != l {
		return
	}
	l.beginRound()
	isWaiting := l.r.table.Phase == quorumv1.PhaseForming
	if l.grantAt != 0 && l.g.isDue(l.grantAt) {
		l.grantAt, isWaiting = 0, true
	}
	l.mustDispatch = l.mustDispatch || isWaiting || slices.ContainsFunc(l.r.table.Sessions(), func(s *locktable.Session) bool {
		return l.isSilent(s) || l.needsOtherPeriod(s)
	})
	l.mustReconfigure = true
}

// round is the context of a ReadIndex.
type round struct {
	Term            uint64
	Monotonic, Wall time.Duration
}

// beginRound asks Raft to confirm the leadership. It answers once an entry of this term is committed.
func (l *leader) beginRound() {
	encoded, _ := binary.Append(nil, binary.LittleEndian, round{l.term, l.g.now.monotonic, l.g.now.wall}) // its size is fixed
	l.r.raft.ReadIndex(encoded)
}

func (l *leader) confirm(reads []raft.ReadState) {
	for _, read := range reads {
		var begun round
		if _, err := binary.Decode(read.RequestCtx, binary.LittleEndian, &begun); err != nil || begun.Term != l.term {
			continue
		}
		if l.hasConfirmed && l.age() > maxAgePeriods*l.g.period {
			l.graceAt = l.g.now.monotonic // nobody could renew meanwhile
		}
		l.confirmed, l.hasConfirmed = instant{begun.Monotonic, begun.Wall}, true
	}
}

func (l *leader) age() time.Duration { return l.g.now.since(l.confirmed) }

// isCurrent reports whether the leader may speak for the group. It may be nil.
func (l *leader) isCurrent() bool {
	return l != nil && l.r.appliedTerm == l.term && l.hasConfirmed && l.age() <= maxAgePeriods*l.g.period
}

// isSilent reports whether all leases of a session are over.
func (l *leader) isSilent(s *locktable.Session) bool {
	since := l.graceAt
	if c := l.clients[s.Key]; c != nil {
		since = max(since, c.seenAt)
	}
	return l.g.ago(since) > locktable.ExpiryPeriods*locktable.Period(s.Period)
}

// periodOf returns the period that the session of a client needs.
func (l *leader) periodOf(c *client) time.Duration {
	return max(locktable.Period(c.wishes.Period), l.g.period).Truncate(time.Microsecond)
}

// needsOtherPeriod reports whether the period of a session should change. It falls only when the leases of earlier leaders are over.
func (l *leader) needsOtherPeriod(s *locktable.Session) bool {
	c, present := l.clients[s.Key], locktable.Period(s.Period)
	if c == nil || c.wishes.Version == 0 {
		return false
	}
	areLeasesOver := c.wishes.IsFinal || l.g.ago(l.graceAt) > locktable.ExpiryPeriods*present
	return l.periodOf(c) > present || l.periodOf(c) < present && areLeasesOver
}

// isRecent reports whether a client has missed no renewal since a time.
func (l *leader) isRecent(c *client, at time.Duration) bool { return l.g.ago(at) < l.periodOf(c)*3/2 }

// wake tells a member to renew now. If that fails, it does so within a period.
func (l *leader) wake(member string) {
	g, group := l.g, l.g.id()
	if member == g.node.ID() {
		g.session.wake(member)
		return
	}
	g.node.Go(func() {
		_, _ = call(context.Background(), g, g.period, wakeMethod, member, &wire.UInt64Value{Value: group})
	})
}

// wakeAll wakes all sessions, but in a large group only those of voters: the others' renewals stay spread over the period.
func (l *leader) wakeAll() {
	for _, s := range l.r.table.Sessions() {
		if p := l.g.directory.byMember[s.Member]; !l.g.isLarge() || p != nil && l.r.hasLog(p.Replica) {
			l.wake(s.Member)
		}
	}
}
