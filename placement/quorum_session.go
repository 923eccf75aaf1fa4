package placement

import (
	"slices"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// This file has the part of quorumLease that follows the member's session with the quorum, and implements groupLink.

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
func (q *quorumLease) canHold() bool { return q.hasMajority() && !q.guard.isBarred() }

// reviewSession updates the published state at the end of a review, and starts the checks if the lease is lost.
func (q *quorumLease) reviewSession() {
	switch {
	case q.session.hasResigned, q.session.isWithdrawn:
		q.setSession(sessionNone)
	case q.canHold():
		q.session.checksBehind = 0
		q.setSession(sessionWorking)
	case q.session.state != sessionNone && !q.session.isCheckScheduled:
		q.session.isCheckScheduled = true
		q.s.reviewAfter(q.probeInterval, q.checkLostLease)
	}
}

// checkLostLease runs once per probe interval while an owner cannot hold shards, and decides whether it withdraws.
func (q *quorumLease) checkLostLease() {
	q.session.isCheckScheduled = false
	if q.canHold() || q.session.state == sessionNone {
		return
	}
	q.session.checksBehind++
	if !q.s.hasWorkingSuccessor() {
		q.session.checksBehind = 0
	}
	if q.session.checksBehind < maxChecksBehind {
		q.setSession(sessionLapsed)
	} else {
		q.setSession(sessionNone)
	}
}

func (q *quorumLease) setSession(state hearsayv1.PlacementSession) {
	if state != q.session.state {
		q.session.state = state
		q.s.isUnpublished = true
	}
}

// hasWorkingSuccessor reports whether another member can own and hold shards.
func (s *Shards) hasWorkingSuccessor() bool {
	view := s.node.View()
	return slices.ContainsFunc(s.Table().members, func(owner Member) bool {
		m, _ := view.Get(owner.ID)
		p := s.entryOf(m)
		isOtherOwner := owner.Weight > 0 && owner.ID != s.self
		return isOtherOwner && p != nil && p.Session == sessionWorking
	})
}

// resign makes this member own no shards, so that the next owners ask for the locks now. In a Leave, the quorum frees the
// locks well before the other members hear of the leave.
func (q *quorumLease) resign() {
	q.session.hasResigned = true
	q.s.review()
}

func (q *quorumLease) close() {
	q.stopWatching()
	q.locks.Close()
}

func (q *quorumLease) setWithdrawn(isWithdrawn bool) {
	if q.session.isWithdrawn != isWithdrawn {
		q.session.isWithdrawn = isWithdrawn
		q.s.review()
	}
}

func (q *quorumLease) lockSet() locks.Set { return q.locks }

func (q *quorumLease) isGroupWorking() bool { return q.service.IsWorking() }

func (q *quorumLease) lineageOf(member string, generation uint64) uint64 {
	return q.service.LineageOf(member, generation)
}

func (q *quorumLease) appendLineageSource(sources []any) []any {
	return append(sources, q.service.Adverts())
}

func (q *quorumLease) lacksSession() bool { return !q.hasMajority() }

func (q *quorumLease) explainNoOwner(f *hearsay.Finding) {
	f.Problem += " and can hold shards through the quorum"
	f.Remedy += "; to check the quorum, run: hearsay quorum status"
}
