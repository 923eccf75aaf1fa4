package placement

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// session decides whether a member with a quorum offers to own shards. It does so from its first lease on, and withdraws if
// it cannot hold shards while another owner can. If none can, as after the loss of the quorum, the owners stay: moving
// their data would help nobody.
type session struct {
	state hearsayv1.PlacementSession
	// isLookDue: a timer will call lookAtLapse.
	isLookDue bool
	// looksBehind counts the looks in a row at which another owner could hold shards, and this member could not.
	looksBehind int
	hasResigned bool
	// isWithdrawn: the service cannot use its store.
	isWithdrawn bool
}

const (
	sessionWorking = hearsayv1.PlacementSessionUnspecified
	sessionLapsed  = hearsayv1.PlacementSessionLapsed
	sessionNone    = hearsayv1.PlacementSessionNone
)

// maxLooksBehind is the number of probe intervals after which a member withdraws. By then it has learned if the others
// have lost their leases too, or has found the leader that has renewed theirs.
const maxLooksBehind = 5

// canHold reports whether the member would hold the shards whose locks it gets.
func (q *quorumLease) canHold() bool { return q.hasMajority() && !q.s.guard.isBarred() }

func (q *quorumLease) reviewSession() {
	switch {
	case q.session.hasResigned, q.session.isWithdrawn:
		q.setSession(sessionNone)
	case q.canHold():
		q.session.looksBehind = 0
		q.setSession(sessionWorking)
	case q.session.state != sessionNone && !q.session.isLookDue:
		q.session.isLookDue = true
		q.s.reviewAfter(q.period, q.lookAtLapse)
	}
}

// lookAtLapse runs once per probe interval while an owner cannot hold shards.
func (q *quorumLease) lookAtLapse() {
	q.session.isLookDue = false
	if q.canHold() || q.session.state == sessionNone {
		return
	}
	q.session.looksBehind++
	if !q.s.hasWorkingSuccessor() {
		q.session.looksBehind = 0
	}
	if q.session.looksBehind < maxLooksBehind {
		q.setSession(sessionLapsed)
	} else {
		q.setSession(sessionNone)
	}
}

func (q *quorumLease) setSession(state hearsayv1.PlacementSession) {
	if state != q.session.state {
		q.session.state, q.s.isUnpublished = state, true
	}
}

// hasWorkingSuccessor reports whether another member can own and hold shards.
func (s *Shards) hasWorkingSuccessor() bool {
	view := s.node.View()
	return slices.ContainsFunc(s.Table().members, func(owner Member) bool {
		m, _ := view.Get(owner.ID)
		p := s.entryOf(m)
		return owner.Weight > 0 && owner.ID != s.self && p != nil && p.Session == sessionWorking
	})
}
