package quorum

import (
	"cmp"
	"time"
)

// All members ask one leader, and all hear of each change of another's state. What is quick in a small group would therefore overload
// a large one just when it is in trouble, most of all over QUIC, where each new pair of members costs a handshake. This file has
// what members without a log leave out then. Only mustPublishCharter bears on safety: it prevents a second founding.
const (
	// largeGroup is the number of members above which they hold back.
	largeGroup = 32
	// arrivalsPerPeriod limits the requests of all members without a lease. None waits longer than maxArrivalPeriods.
	arrivalsPerPeriod = 32
	maxArrivalPeriods = 8
	// eagerAttempts come before that limit applies.
	eagerAttempts = 3
	// After the first failed renewal, the voters get electionBeats to themselves. A period of the lease is left then.
	electionBeats = 7
)

func (g *Group) isLarge() bool { return len(g.directory.byMember) > g.largeAbove }

// holdsBack reports whether this is one of the many members of a large group that only have a session.
func (g *Group) holdsBack() bool { return g.isLarge() && !g.hasLog() }

func (g *Group) hasLog() bool { return g.replica != nil && g.replica.hasLog(g.replica.id) }

// arrivalTime returns the time over which the requests of members without a lease are spread.
func (g *Group) arrivalTime() time.Duration {
	if !g.holdsBack() {
		return 0
	}
	period := g.session.period
	return min(period*time.Duration(len(g.directory.byMember))/arrivalsPerPeriod, maxArrivalPeriods*period)
}

// arrivalDelay returns a random part of that time.
func (g *Group) arrivalDelay() time.Duration {
	if whole := g.arrivalTime(); whole > 0 {
		return time.Duration(g.rand.Int64N(int64(whole)))
	}
	return 0
}

// postponeRenewal holds a renewal back that all members would send together: the first one in a new group, or one to a leader
// that has just failed.
func (g *Group) postponeRenewal() (until time.Duration, waits bool) {
	s := &g.session
	isFirst := s.wishes.Version == 0 && !g.directory.group(g.id()).isGranting()
	switch {
	case !g.holdsBack():
		return 0, false
	case isFirst && s.leader == "":
		return never, true
	case isFirst:
		s.renewAt = cmp.Or(s.renewAt, g.in(g.arrivalDelay()))
	case s.attempts == 0 && g.holdings.hasLease && g.hasLostLeader():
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
	case !g.holdings.hasLease && g.holdings.hasLongSession(stageHolding): // there is still a lease to save
		return min(s.period/2+s.roundTrip, s.period)
	case g.holdsBack() && !g.holdings.hasLease && s.attempts > eagerAttempts:
		return s.period + g.arrivalDelay()
	case g.holdsBack() && g.holdings.hasLease && s.attempts == 1:
		beat := s.period / beatsPerPeriod
		return electionBeats*beat - min(2*s.roundTrip, beat) // distance shortens the lease, and delays the answer
	case g.holdsBack(), g.ago(s.answeredAt) > strayPeriods*s.period:
		return s.period
	}
	return min(s.period/beatsPerPeriod+s.roundTrip, s.period)
}

// mustPublishCharter reports whether the member must say which group it belongs to. New candidates need to hear that from only
// one member, but the finding about two groups lists all.
func (g *Group) mustPublishCharter() bool {
	d := &g.directory
	isOnlyGroup := len(d.groups) == 1 && d.group(g.id()) != nil
	hasNews := g.hasLog() && (g.replica.leader != nil || g.mustPublishVoters())
	return !g.isLarge() || hasNews || !isOnlyGroup || d.published == nil || d.published.Charter != nil
}

// mustPublishVoters reports whether a voter must update its list of voters. In a large group, only the leader does while there is
// one, and leaves out the steps of a change.
func (g *Group) mustPublishVoters() bool {
	r, s := g.replica, &g.session
	isSettled := len(r.conf.GetLearners())+len(r.conf.GetVotersOutgoing()) == 0
	return !g.isLarge() || r.leader != nil && isSettled || g.ago(s.answeredAt) > strayPeriods*s.period
}

// maySaveVoters spreads the writes of a new list over the arrival time.
func (g *Group) maySaveVoters() bool {
	s := &g.session
	if s.saveAt == 0 {
		s.saveAt = g.in(g.arrivalDelay())
	}
	return g.isDue(s.saveAt)
}

// censusTime returns how long a new leader waits for a missing candidate before it changes voters.
func (g *Group) censusTime() time.Duration {
	if g.isLarge() {
		return healthyPeriods * g.period
	}
	return censusPeriods * g.period
}
