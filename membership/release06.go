package membership

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/state"
)

// A member of release 0.6 may hold shards without a quorum, if most members acknowledge its probes. This node cannot withhold
// its acks, so it says how they count. Otherwise the processes that a rollout starts on the smaller side of a partition would give
// that side a second majority. Nothing in this release depends on what is said here.

// ackWeight computes the envelope flags by which a member of release 0.6 discounts the acks of this node.
type ackWeight struct {
	*core
	// saved tells whether the node misses the members from before its restart.
	saved *savedMembership
	// majority tells whether most members have died.
	majority *majority
	// newUntil is until when the other side of a partition may not know this node. It is 0 before the first placement.
	newUntil Instant
}

// flags returns the flags for the next envelope, or 0.
func (w *ackWeight) flags() uint32 {
	switch {
	case w.saved.next != nil && w.saved.isWaiting() && w.saved.missesMembers():
		return uint32(hearsayv1.EnvelopeFlagNewcomer | hearsayv1.EnvelopeFlagMissesMembers)
	case w.now < w.newUntil:
		return uint32(hearsayv1.EnvelopeFlagNewcomer)
	case w.newUntil != 0 && w.majority.isLost:
		return uint32(hearsayv1.EnvelopeFlagMinority)
	}
	return 0
}

// noteEnvelope keeps this node new while a live member says that their side has no majority.
func (w *ackWeight) noteEnvelope(from *sender) {
	if w.now < w.newUntil && hasFlag(from, hearsayv1.EnvelopeFlagMinority) {
		w.newUntil = w.afterPeriods(recentPeriods)
	}
}

// noteJoining lets the time as a newcomer begin only when the node has joined. Call it in each tick.
func (w *ackWeight) noteJoining() {
	isJoining := w.stage == stageNew || w.stage == stageJoining
	if isJoining && w.newUntil != 0 {
		w.newUntil = max(w.newUntil, w.afterPeriods(catchUpPeriods))
	}
}

// announcePlacement sets records.FeaturePlacement if changes of the node's own state have its first placement. Without that bit, a
// member of release 0.6 does not count this node among the dead, and takes over its shards from the smaller side of a partition.
func (c *Coordinator) announcePlacement(changes []state.Change) {
	isPlacement := func(change state.Change) bool { return change.Type == unlinked.PlacementAdvertType }
	if c.cfg.features&records.FeaturePlacement != 0 || !slices.ContainsFunc(changes, isPlacement) {
		return
	}
	c.cfg.features |= records.FeaturePlacement
	c.ackWeight.newUntil = c.afterPeriods(catchUpPeriods)
	if c.hasRecord() && c.table.Self().Live() {
		c.own.publishStatus()
	}
}
