package membership

import (
	"math"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership/internal/partition"
	"github.com/hearsay-gossip/hearsay/wire"
)

// shownDeadFor returns for how many seconds the users of this node have seen a member as dead, or 0. A node
// that may be on the smaller side of a split, or that is out itself, does not claim that.
func (v *visibility) shownDeadFor(key uint64) uint32 {
	if len(v.table.Gone()) == 0 {
		return 0 // spares each envelope a lookup
	}
	e := v.table.Lookup(key)
	if e == nil || e.Live() || v.tracked(key).pendingUntil != 0 || !v.speaksForMajority() {
		return 0
	}
	return uint32(min(max(v.now.Sub(e.VerdictChangedAt())/time.Second, 1), math.MaxUint32))
}

// speaksForMajority reports whether the deaths that this node shows are probably those that most members show.
func (v *visibility) speaksForMajority() bool {
	return !v.isSmallerSide && v.partition.SpeaksForMajority(v.now) &&
		v.hasRecord() && v.table.Self().Status().Live()
}

// withoutMinorityClaim returns a received record of this node. It removes the claim that users have seen the death if the
// sender was itself missing from the larger side. Of nearly equal sides, the smaller one may not have found out in time.
func (v *visibility) withoutMinorityClaim(from *sender, rec *hearsayv1.NodeRecord) *hearsayv1.NodeRecord {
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

// wasJustMissing reports whether a member is suspect or dead, or has been a moment ago.
func (v *visibility) wasJustMissing(e *records.Entry) bool {
	return e.Accused() || !e.Status().Live() || v.tracked(e.Key()).returnedUntil != 0 || v.wasSlowWithin(e, partition.HealPeriods)
}

// reviewSide notes, in each period and for each view, whether fewer members answer than are silent. The view tells that too late, because
// the first verdicts come while the others are still suspects. And when the split heals, it forgets it too early.
func (v *visibility) reviewSide(isFarFromOthers bool) {
	isSilent := func(w tracking) bool { return w.isSuspect && (w.isAccuser || v.now > w.lateAt) }
	suspects := 0
	for i := range v.trackedMembers.Len() {
		if isSilent(v.trackedMembers.At(i).tracking) {
			suspects++
		}
	}
	isOutnumbered := suspects > 0 && v.majority.isOutnumbered(v.view, suspects, func(id string) bool { return isSilent(v.tracked(wire.Key(id))) })
	if isOutnumbered || isFarFromOthers || v.assessor.hasStartedInMinority() || v.isSmallerSide && !v.partition.IsIsolated() {
		v.partition.NoteMinority(v.now)
	}
}

// renewUnreached keeps the deaths of unreached members from ageing before their verdicts. The other member of two gets none.
func (v *visibility) renewUnreached() {
	if !v.partition.IsIsolated() && !v.partition.IsRecovering() || v.table.LiveCount() <= 2 {
		return
	}
	for _, e := range v.table.Peers() {
		if v.partition.ShowsAsDead(e.Key()) {
			v.majority.deaths.renew(e.ID(), v.now)
		}
	}
}

// noteSide handles the header of an envelope. A node that has joined the smaller side of a split has not seen the deaths,
// so it takes the word of those who have. One that has just been missing speaks of another side.
func (v *visibility) noteSide(from *sender) {
	if !hasFlag(from, hearsayv1.EnvelopeFlagLacksMembers) || v.isSmallerSide {
		return
	}
	isStarting := !v.assessor.hasBeenCurrent // the sender's verdicts can arrive before its record
	isFromThisSide := from.isCurrent && !v.wasJustMissing(from.entry)
	if isStarting || isFromThisSide && v.majority.deaths.countUnseen(v.view) > v.view.Len() {
		v.partition.NoteMinority(v.now)
	}
}
