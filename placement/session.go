package placement

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file has the part of lease that follows the member's session with the quorum.

// session decides whether a member offers to own shards. An owner that cannot get locks would leave its shards without a
// leaseholder. So a member offers from its first lease on, and withdraws if it cannot hold shards while another owner
// can. If no owner can, as after the loss of the quorum, all stay: moving their data would help nobody.
type session struct {
	// state is what the member publishes: one of the three constants below.
	state hearsayv1.PlacementSession
	// isCheckScheduled is true while a timer for checkLostLease runs.
	isCheckScheduled bool
	// checksBehind counts the consecutive checks at which another owner could hold shards, and this member could not.
	checksBehind int
	// hasResigned is true once the node is about to leave.
	hasResigned bool
	// isWithdrawn is true while package sharded cannot use its store on this member.
	isWithdrawn bool
}

const (
	// sessionWorking means that the member owns shards and can hold them.
	sessionWorking = hearsayv1.PlacementSessionUnspecified
	// sessionLapsed means that the member cannot hold shards at present, but still owns them.
	sessionLapsed = hearsayv1.PlacementSessionLapsed
	// sessionNone means that the member does not offer to own shards. Tables give it the weight 0.
	sessionNone = hearsayv1.PlacementSessionNone
)

// maxChecksBehind is the value of session.checksBehind at which a member withdraws. By then it has learned whether the
// others have lost their leases too, or has found the Raft leader that renews their leases.
const maxChecksBehind = 5

// canHold reports whether the member would hold the shards whose locks it gets.
func (q *lease) canHold() bool { return q.isValid() && !q.guard.isBarred() }

// reviewSession updates the published state at the end of a review, and starts the checks if the lease is lost.
func (q *lease) reviewSession() {
	switch {
	case q.session.hasResigned, q.session.isWithdrawn:
		q.setSession(sessionNone)
	case q.canHold():
		q.session.checksBehind = 0
		q.setSession(sessionWorking)
	case q.session.state != sessionNone && !q.session.isCheckScheduled:
		q.session.isCheckScheduled = true
		q.reviewAfter(q.s.runtime.ProbeInterval(), q.checkLostLease)
	}
}

// checkLostLease runs once per probe interval while an owner cannot hold shards, and decides whether it withdraws.
func (q *lease) checkLostLease() {
	q.session.isCheckScheduled = false
	if q.canHold() || q.session.state == sessionNone {
		return
	}
	q.session.checksBehind++
	if !q.hasWorkingSuccessor() {
		q.session.checksBehind = 0
	}
	if q.session.checksBehind < maxChecksBehind {
		q.setSession(sessionLapsed)
	} else {
		q.setSession(sessionNone)
	}
}

func (q *lease) setSession(state hearsayv1.PlacementSession) {
	if state != q.session.state {
		q.session.state = state
		q.s.isUnpublished = true
	}
}

// hasWorkingSuccessor reports whether another member can own and hold shards.
func (q *lease) hasWorkingSuccessor() bool {
	s := q.s
	view := s.node.View()
	return slices.ContainsFunc(s.Table().members, func(owner Member) bool {
		m, _ := view.Get(owner.ID)
		p := s.entryOf(m)
		isOtherOwner := owner.Weight > 0 && owner.ID != s.self
		usesLeases := usesQuorum(p) || s.isRival(p)
		return isOtherOwner && usesLeases && p.Session == sessionWorking
	})
}
