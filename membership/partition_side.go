package membership

import (
	"math"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
	"github.com/hearsay-gossip/hearsay/wire"
)

// When a partition heals, each side brings verdicts (declarations of death) against the other. A node can add a "claim" to a
// verdict: that its application has seen the member as dead (NodeRecord.GoneSeconds). The claim makes that member give up its work
// for a moment, so only the larger side may make it. This file finds out which side the node is on, and tells the state machine in
// internal/partition/machine.go, which has the reasons. The methods belong to viewPublisher, which turns the member table into the
// views that the application sees.

// updatePartitionSide notes whether the node is on the smaller side now. Call it in each probe interval, and for each new view.
func (v *viewPublisher) updatePartitionSide() {
	suspects := 0
	for i := range v.trackedMembers.Len() {
		if v.isSilent(v.trackedMembers.At(i).tracking) {
			suspects++
		}
	}
	isSuspect := func(id string) bool { return v.isSilent(v.trackingOf(wire.Key(id))) }
	if v.majority.isOutnumbered(v.view, suspects, isSuspect) || v.assessor.hasStartedInMinority() || v.hasJoinedMinority() {
		v.partition.NoteMinority(v.now)
	}
}

// hasJoinedMinority reports whether more members had recently died before this node came than it has found live. The node does
// not count itself, because the other side of a partition does not know it.
func (v *viewPublisher) hasJoinedMinority() bool {
	others := max(v.view.Len()-1, 0)
	dead := v.majority.deaths.countInherited(v.afterPeriods(-recentPeriods))
	return partition.Count{Answering: others, Dead: dead, Expected: others + dead}.Side() == partition.Smaller
}

// isSilent reports whether a suspect has failed a probe of this node, or has had time to refute the accusation of another.
func (v *viewPublisher) isSilent(t tracking) bool {
	return t.isSuspect && (t.isAccuser || v.now > t.lateAt)
}

// noteSide handles an envelope whose sender says that it lacks most members. A node that has joined the smaller side during the
// partition has not seen the deaths, so it takes the word of the members on its side.
func (v *viewPublisher) noteSide(from *sender) {
	if !hasFlag(from, hearsayv1.EnvelopeFlagLacksMembers) {
		return
	}
	// A node that has just started believes any sender, because the sender's verdicts can arrive before its record.
	isStarting := !v.assessor.hasBeenCurrent
	isFromThisSide := from.isKnownProcess && !v.wasJustMissing(from.entry)
	if isStarting || (isFromThisSide && v.hasMissedMostDeaths()) {
		v.partition.NoteMinority(v.now)
	}
}

// hasMissedMostDeaths reports whether the deaths that the node has not seen happen would put it on the smaller side.
func (v *viewPublisher) hasMissedMostDeaths() bool {
	live, unseen := v.view.Len(), v.majority.deaths.countUnseen(v.view)
	return partition.Count{Answering: live, Dead: unseen, Expected: live + unseen}.Side() == partition.Smaller
}

// wasJustMissing reports whether a member is suspect or dead, or was a moment ago. It may then have been on another side.
func (v *viewPublisher) wasJustMissing(e *records.Entry) bool {
	isMissing := e.Accused() || !e.Status().Live()
	return isMissing || v.trackingOf(e.Key()).justReturnedUntil != 0 || v.wasSlowWithin(e, partition.HealPeriods)
}

// speaksForMajority reports whether the deaths that this node shows are probably those that most members show.
func (v *viewPublisher) speaksForMajority() bool {
	return v.partition.SpeaksForMajority(v.now) && v.hasRecord() && v.table.Self().Status().Live()
}

// shownDeadFor returns the claim for an envelope to a member: for how many seconds the application has seen that member as
// dead. It is 0 if the member is not shown as dead, or this node does not speak for the majority.
func (v *viewPublisher) shownDeadFor(key uint64) uint32 {
	if len(v.table.Gone()) == 0 {
		return 0 // spares each envelope a lookup
	}
	e := v.table.Lookup(key)
	// While deathDeferredUntil is set, the view holds the death back from the application.
	isShownDead := e != nil && !e.Live() && v.trackingOf(key).deathDeferredUntil == 0
	if !isShownDead || !v.speaksForMajority() || len(v.presumedDead) > 0 {
		return 0
	}
	return uint32(min(max(v.now.Sub(e.VerdictChangedAt())/time.Second, 1), math.MaxUint32))
}

// withoutMinorityClaim returns rec, a received record about this node. It removes the claim if this node is on the larger side and
// the sender was on another. Of two nearly equal sides, the smaller may not have found out in time that it must not claim.
func (v *viewPublisher) withoutMinorityClaim(from *sender, rec *hearsayv1.NodeRecord) *hearsayv1.NodeRecord {
	if rec.GoneSeconds == 0 || !v.speaksForMajority() {
		return rec
	}
	if e := v.table.Lookup(from.envelope.Sender); e == nil || !v.wasJustMissing(e) {
		return rec
	}
	unclaimed := *rec
	unclaimed.GoneSeconds = 0
	return &unclaimed
}

// renewUnreached keeps counting the members that are dead only in the view of an isolated or recovering node. Otherwise their
// deaths would expire in a long isolation, and both sides of a later partition could take themselves for the majority.
// In a cluster of two, the death must expire, because the survivor never gets a verdict.
func (v *viewPublisher) renewUnreached() {
	hasUnreached := v.partition.IsIsolated() || v.partition.IsRecovering()
	if !hasUnreached || v.table.LiveCount() <= 2 {
		return
	}
	for _, e := range v.table.Peers() {
		if v.partition.ShowsAsDead(e.Key()) {
			v.majority.deaths.renew(e.ID(), v.now)
		}
	}
}

// endPresumption empties presumedDead once the node has a peer again. These deaths then count as if they had happened now.
func (v *viewPublisher) endPresumption() {
	if len(v.table.Peers()) == 0 {
		return
	}
	for _, id := range v.presumedDead {
		v.majority.deaths.renew(id, v.now)
	}
	v.presumedDead = nil
}
