package quorum

import (
	"context"
	"time"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// standby keeps a member of a large group in touch with the heir: the voter that campaigns first if the leader fails. Over QUIC, the
// heir would otherwise have to shake hands with the voters and with all other members within what is left of their leases.
type standby struct {
	// heir is empty in a small group.
	heir   string
	callAt time.Duration
}

// standbyPeriods is shorter than the time after which a transport closes an idle connection.
const standbyPeriods = 45

func (g *Group) keepStandby() {
	s := &g.standby
	if !g.isLarge() {
		*s = standby{}
		return
	}
	if !g.holdings.hasLease || g.session.attempts > 0 {
		return
	}
	if heir := g.heir(); heir != s.heir {
		*s = standby{heir, g.in(g.period + g.arrivalDelay())}
	}
	if heir := s.heir; heir != "" && g.isDue(s.callAt) {
		s.callAt = g.in(standbyPeriods * g.period)
		g.node.Go(func() {
			_, _ = call(context.Background(), g, g.period, renewMethod, heir, new(quorumv1.Renewal)) // of no group, so it has no effect
		})
	}
}

// heir returns the running voter with rank 0, or "".
func (g *Group) heir() string {
	present, _ := g.splitVoters()
	for _, v := range present {
		if m, _ := g.node.View().Get(v.Member); v.Member != g.session.leader && !m.Unreachable {
			return v.Member
		}
	}
	return ""
}

// standbyTarget returns the heir or the leader, to which a member keeps for as long as an election may take, or "".
func (g *Group) standbyTarget() string {
	const heirAttempts = 2 // after each one at the leader
	s, heir := &g.session, g.standby.heir
	if g.directory.byMember[heir] == nil || !g.holdsBack() || g.ago(s.answeredAt) > strayPeriods*s.period {
		return ""
	}
	if s.attempts%(1+heirAttempts) == 0 && !g.hasLostLeader() {
		return s.leader
	}
	return heir
}

// hasLostLeader reports whether the failure detector says that the last known leader does not run.
func (g *Group) hasLostLeader() bool {
	m, _ := g.node.View().Get(g.session.leader)
	return m.Unreachable || g.directory.byMember[g.session.leader] == nil
}
