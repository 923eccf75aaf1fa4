package quorum

import (
	"context"
	"time"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// standby prepares a member of a large group for the failure of the Raft leader. The standby voter is the follower that
// will campaign first (see replica.rank), and so is the likely next leader. Every member calls it now and then, only to
// keep a connection open. Over QUIC, a new leader would otherwise need a handshake with every member within what is left
// of their leases.
type standby struct {
	// voter is the node ID of the standby voter. It is empty in a small group, or if there is none.
	voter string
	// callAt is the monotonic time of the next call to that voter.
	callAt time.Duration
}

// standbyIntervals is the time between these calls, in probe intervals. It is shorter than the time after which a transport
// closes an idle connection.
const standbyIntervals = 45

// keepStandby runs at each tick. It updates the standby voter, and calls it when that is due. While renewals fail, it
// keeps the present voter, to which the connection exists.
func (g *Group) keepStandby() {
	s := &g.standby
	if !g.isLarge() {
		*s = standby{}
		return
	}
	if !g.holdings.hasLease || g.session.attempts > 0 {
		return
	}
	if voter := g.findStandbyVoter(); voter != s.voter {
		*s = standby{voter, g.in(g.interval + g.spreadDelay())}
	}
	if voter := s.voter; voter != "" && g.isDue(s.callAt) {
		s.callAt = g.in(standbyIntervals * g.interval)
		g.node.Go(func() {
			// An empty renewal names no group, so it has no effect on the receiver.
			_, _ = call(context.Background(), g, g.interval, renewMethod, voter, new(quorumv1.Renewal))
		})
	}
}

// findStandbyVoter returns the node ID of the reachable follower that has been a voter for longest, or "".
func (g *Group) findStandbyVoter() string {
	present, _ := g.presentAndMissingVoters()
	for _, v := range present {
		if m, _ := g.node.View().Get(v.Member); v.Member != g.session.leader && !m.Unreachable {
			return v.Member
		}
	}
	return ""
}

// standbyTarget returns the member to which a throttled member (large_throttle.go) sends its next renewal. It chooses
// only between the Raft leader and the standby voter, which need no new connection. It returns "" to leave the choice to
// Group.nextTarget: if the member is not throttled, if there is no standby voter, or if an election should long be over.
func (g *Group) standbyTarget() string {
	const standbyAttempts = 2 // attempts at the standby voter after each attempt at the leader
	s, voter := &g.session, g.standby.voter
	if g.adverts.byMember[voter] == nil || !g.isThrottled() || g.ago(s.answeredAt) > strayIntervals*s.interval {
		return ""
	}
	if s.attempts%(1+standbyAttempts) == 0 && !g.hasLostLeader() {
		return s.leader
	}
	return voter
}

// hasLostLeader reports whether the failure detector says that the last known leader does not run.
func (g *Group) hasLostLeader() bool {
	m, _ := g.node.View().Get(g.session.leader)
	return m.Unreachable || g.adverts.byMember[g.session.leader] == nil
}
