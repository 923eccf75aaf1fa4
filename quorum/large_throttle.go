package quorum

import (
	"cmp"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
)

// All members renew their sessions with one Raft leader, and each change of a member's published state is gossiped to
// all. The quick retries that suit a small group would overload a large one just when it is in trouble, most of all over
// QUIC, where each new pair of members costs a handshake. So in a large group, members that are neither voters nor
// learners are throttled: they spread out their requests, retry later, and publish less. Of the rules in this file, only
// mustPublishCharter bears on safety.

const (
	// largeGroup is the number of members above which a group is large.
	largeGroup = unlinked.LargeQuorum
	// requestsPerInterval is the intended number of renewals per probe interval from all members without a lease
	// together.
	requestsPerInterval = 32
	// maxSpreadIntervals limits the time over which these renewals are spread, in probe intervals.
	maxSpreadIntervals = 8
	// eagerAttempts is the number of failed renewals after which a member without a lease begins to spread its retries.
	eagerAttempts = 3
	// electionBeats is the pause after the first failed renewal, in heartbeats. It lets the voters elect a leader
	// undisturbed, and still leaves one probe interval of the lease.
	electionBeats = 7
)

func (g *Group) isLarge() bool { return len(g.adverts.byMember) > g.largeAbove }

// isThrottled reports whether this member is in a large group, and neither a voter nor a learner.
func (g *Group) isThrottled() bool { return g.isLarge() && !g.isVoterOrLearner() }

func (g *Group) isVoterOrLearner() bool {
	return g.replica != nil && g.replica.isVoterOrLearner(g.replica.id)
}

// spreadTime returns the time over which throttled members spread an action that all would take together. It is 0 on
// other members.
func (g *Group) spreadTime() time.Duration {
	if !g.isThrottled() {
		return 0
	}
	interval := g.session.interval
	return min(interval*time.Duration(len(g.adverts.byMember))/requestsPerInterval, maxSpreadIntervals*interval)
}

// spreadDelay returns a random delay below spreadTime.
func (g *Group) spreadDelay() time.Duration {
	if whole := g.spreadTime(); whole > 0 {
		return time.Duration(g.rand.Int64N(int64(whole)))
	}
	return 0
}

// postponeRenewal delays a renewal that all throttled members would send together: the first one in a new group, or one
// to a Raft leader that has just failed. If waits is true, the renewal must not be sent before the monotonic time until.
func (g *Group) postponeRenewal() (until time.Duration, waits bool) {
	s := &g.session
	// The wishes, which a renewal carries, have version 0 until the session's first renewal.
	isFirst := s.wishes.Version == 0 && !g.adverts.group(g.id()).isGranting()
	switch {
	case !g.isThrottled():
		return 0, false
	case isFirst && s.leader == "": // there is nobody to ask yet
		return never, true
	case isFirst:
		s.renewAt = cmp.Or(s.renewAt, g.in(g.spreadDelay()))
	case s.attempts == 0 && g.holdings.hasLease && g.hasLostLeader():
		// Count the renewal as failed, without sending it.
		s.attempts = 1
		s.renewAt = g.in(g.retryDelay())
	default:
		return 0, false
	}
	return s.renewAt, !g.isDue(s.renewAt)
}

// retryDelay returns the time after which an unanswered renewal is followed by another.
func (g *Group) retryDelay() time.Duration {
	s := &g.session
	switch {
	case !g.holdings.hasLease && g.holdings.hasLongSession(stageHolding): // a lock with a TTL can still be kept
		return min(s.interval/2+s.roundTrip, s.interval)
	case g.isThrottled() && !g.holdings.hasLease && s.attempts > eagerAttempts:
		return s.interval + g.spreadDelay()
	case g.isThrottled() && g.holdings.hasLease && s.attempts == 1:
		beat := s.interval / beatsPerInterval
		// A distant member retries earlier, because its response takes longer, and less of its lease is left.
		return electionBeats*beat - min(2*s.roundTrip, beat)
	case g.isThrottled(), g.ago(s.answeredAt) > strayIntervals*s.interval:
		return s.interval
	}
	return min(s.interval/beatsPerInterval+s.roundTrip, s.interval)
}

// mustPublishCharter reports whether this member must publish its charter, which says to which group it belongs. New
// candidates must hear of the group, or they would found a second one. One publisher is enough for that, so a member of a
// large group stays silent while it sees that its group, and no other, is published.
func (g *Group) mustPublishCharter() bool {
	adverts := &g.adverts
	if !g.isLarge() {
		return true
	}
	if adverts.published == nil || adverts.published.Charter != nil {
		return true // omitting the charter would save no change of the published state
	}
	if len(adverts.groups) != 1 || adverts.group(g.id()) == nil {
		return true // nobody else publishes the group, or the finding about two groups needs to list their members
	}
	if !g.isVoterOrLearner() {
		return false
	}
	// A published term or list of voters means nothing without its group.
	return g.replica.leader != nil || g.mustPublishVoters()
}

// mustPublishVoters reports whether this voter must update the list of voters that it publishes. In a large group only
// the Raft leader does, and it skips the intermediate steps of a change. The other voters step in when there has been no
// leader for a while.
func (g *Group) mustPublishVoters() bool {
	r, s := g.replica, &g.session
	isSettled := len(r.conf.GetLearners())+len(r.conf.GetVotersOutgoing()) == 0
	isSettledLeader := r.leader != nil && isSettled
	isLeaderless := g.ago(s.answeredAt) > strayIntervals*s.interval
	return !g.isLarge() || isSettledLeader || isLeaderless
}

// censusTime returns how long a new leader waits for a missing candidate before it changes voters.
func (g *Group) censusTime() time.Duration {
	if g.isLarge() {
		return healthyIntervals * g.interval
	}
	return censusIntervals * g.interval
}
