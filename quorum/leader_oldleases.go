package quorum

import (
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// A lock that the table shows as held passes on by the rules of leader.go. This file makes a new Raft leader wait for old leases:
// those on locks that its table shows as free. They can exist in two cases.
//
// A new group knows nothing of a predecessor, whose candidates may all have lost their logs a moment ago. Empty disks and new
// processes do not rule that out, because a client of that group may still run, and a program outlives its agent. So the first grant
// always waits for a whole expiry. The predecessor has given its last lease before the present candidates were complete, and had the
// state of all members, because they would have joined any candidate of its own. So the wait counts from then, beside the wait
// against a second group and the election.
//
// After an outage, the leader may owe its election to restored disks, which have forgotten grants (raft_rollback.go). Raft does not need
// this second defence, and leader.hasOnlyNewProcesses ends it early for shards.

// Times of the waits, in probe intervals.
const (
	// foundingIntervals is what can be left of the wait when a group is founded, because its candidates have been stable for a time.
	foundingIntervals = locktable.ExpiryIntervals - stableIntervals
	// recoveryIntervals delays the first grant after a recovery. It is longer, because the members also need time to move
	// to the new group, and to report their tokens.
	recoveryIntervals = 10
	// leaderlessIntervals is the time without any leader that counts as an outage. The wait then costs little, because most
	// leases are over anyway.
	leaderlessIntervals = 3
)

// oldLeases is a leader's wait for leases that its table does not show.
type oldLeases struct {
	// endAt is the monotonic time at which they are over. It is 0 if there is no wait, or the wait is over.
	endAt time.Duration
	// areShardsFree is true once no such lease can be on a shard, although endAt has not come.
	areShardsFree bool
}

// oldLeasesAtElection returns the wait of a replica that has just been elected.
func (r *replica) oldLeasesAtElection() oldLeases {
	g := r.g
	switch isForming := r.table.Phase == quorumv1.PhaseForming; {
	case isForming && g.log.Identity.Charter.Epoch > 0:
		return oldLeases{endAt: g.in(recoveryIntervals * g.interval)}
	case isForming:
		return oldLeases{endAt: r.predecessorEndsAt}
	case g.ago(r.election.heardAt) > leaderlessIntervals*r.election.interval:
		return oldLeases{endAt: g.in(locktable.ExpiryIntervals * g.interval)}
	}
	return oldLeases{}
}

// reviewOldLeases ends the wait if it can, at a tick.
func (l *leader) reviewOldLeases() {
	old := &l.oldLeases
	switch {
	case old.endAt == 0: // nothing waits
	case l.g.isDue(old.endAt) || l.isLone(): // the leases would be those of other members, and a lone member has never had any
		*old = oldLeases{}
		l.mayNeedCommand = true
	case !old.areShardsFree && l.r.table.Phase == quorumv1.PhaseGranting && l.hasOnlyNewProcesses():
		old.areShardsFree = true
		l.mayNeedCommand = true
	}
}

// mayHaveOldLease reports whether the locks with a name must not be granted yet.
func (l *leader) mayHaveOldLease(name string) bool {
	mayBeLent := strings.HasPrefix(name, leadPrefix)
	return l.oldLeases.endAt != 0 && (mayBeLent || !l.oldLeases.areShardsFree)
}

// hasOnlyNewProcesses reports whether nobody can hold a shard that this leader has not granted, as after a restart of all members.
//
// A process holds only the locks of its present session. So it is enough that each member has begun a session with this leader,
// including the dead members, and those that only the table still names. Another program can rely on a shard for longer than the
// process does, but only for half an interval (placement.Shards.Promise), and so a whole interval must have passed. A lock of Lead is
// lent for a whole lease, so nothing shortens the wait for it.
func (l *leader) hasOnlyNewProcesses() bool {
	view := l.g.node.View()
	if !l.isCurrent() || view.Freshness != hearsay.FreshnessCurrent {
		return false
	}
	isNew := map[string]bool{}
	for _, c := range l.processes {
		if c.isOfProcess && c.wasNew && l.g.ago(c.beganAt) >= l.intervalOf(c) {
			isNew[c.wishes.Member] = true
		}
	}
	members := slices.AppendSeq(slices.Collect(view.Members()), view.Dead())
	return !slices.ContainsFunc(members, func(m hearsay.Member) bool { return !isNew[m.ID] }) &&
		!slices.ContainsFunc(l.r.table.Sessions(), func(s *locktable.Session) bool { return !isNew[s.Member] })
}
