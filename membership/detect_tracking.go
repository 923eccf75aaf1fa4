package membership

import "github.com/hearsay-gossip/hearsay/internal/protocol/records"

// trackedMember is what this node keeps locally about a member in trouble, in addition to the member's replicated record. A
// healthy member has no entry in core.trackedMembers. The detector (detect_detector.go) writes most fields, and the view reads
// them to filter out short-lived changes.
//
// An accusation is a gossiped suspicion, and a verdict declares a member dead. The member refutes both by raising its
// incarnation.
type trackedMember struct {
	// Subject is the key, generation and incarnation of the member at the last change of its record. detector.noteRecord
	// compares the next record with it, to recognise a refutation or a restart.
	records.Subject
	tracking
}

// tracking is the content of a trackedMember. The fields whose names end in Until are deadlines. detector.step sets each to 0
// when it has passed, so readers compare it with 0. When all fields are zero, detector.step removes the entry.
type tracking struct {
	suspect
	// suspicionHiddenUntil keeps a new suspect up in the view while it has too few accusers, since most accusations are refuted at once.
	suspicionHiddenUntil Instant
	// availableUntil keeps the member available for requests after others have reported its port closed, so that it can refute.
	availableUntil Instant
	// flapDampedUntil keeps the member suspect in the view after it has refuted. On a bad link the next accusation follows
	// soon, and the status would flap.
	flapDampedUntil Instant

	// deathDeferredUntil hides a verdict that came without a preceding suspicion: the death is pending. The verdict most likely comes
	// from the other side of a partition, and the application would see half of the cluster die when the partition heals.
	deathDeferredUntil Instant
	// isQueried is true in the second phase of a pending death. No refutation has arrived in the first phase, so this node
	// has asked others for the member's record, and has extended deathDeferredUntil once.
	isQueried bool
	// briefUntil is set when the member dies. If it returns before this time, it was only slow (detect_history.go).
	briefUntil Instant

	// heardDeadAt is when the first envelope of the member arrived after its death, or 0. A member that keeps sending without
	// refuting is deaf: its link works only towards this node.
	heardDeadAt Instant
	// deafUntil is set when a deaf member refutes. Until then, envelopes to it still have EnvelopeFlagOneWay. It may have
	// learned of its death from a node that did not know that it was deaf.
	deafUntil Instant

	// justReturnedUntil marks a member that has recently returned from the dead. If many have, the network was at fault, and this
	// node does not delay its own return (ownRecord.isJointReturn).
	justReturnedUntil Instant
	// justRevivedUntil marks a member that has just become live in the table while the view showed it as dead. If a pending death
	// arrives before the next view, that view still shows the return.
	justRevivedUntil Instant

	// fallback is set while the member responds only on another network than the preferred one (peers_route.go).
	fallback fallbackRoute
}

// suspect is the progress of a suspicion. It is reset when the member refutes, restarts or dies.
type suspect struct {
	// isSuspect is true if the member's current incarnation is accused.
	isSuspect bool
	// ageInPeriods is the age of the suspicion in whole probe intervals. Only intervals in which this node got any response count,
	// since it could not have heard a refutation otherwise. An ack of the suspect resets the age to 0.
	ageInPeriods int
	// isCounting is false during the partial probe interval in which the count began, which ageInPeriods leaves out.
	isCounting bool
	// lateAt is the time after which a refutation shows that the member was slow, and has not merely lost a few packets.
	lateAt Instant
	// isPortClosed is true if this node's own probe has found the member's port closed. It can be set without isSuspect.
	isPortClosed bool
	// isAnswered is true once this node has responded to an envelope of the suspect with the accusations against it. It is
	// cleared in each probe interval, and so limits these responses.
	isAnswered bool
	// isAccuser is true if this node's own probe of the suspect has failed.
	isAccuser bool
	// isProbing is true while this node probes the suspect in each probe interval, until an ack or a confirmed failure.
	isProbing bool
}

// The lengths of the deadlines in tracking, in probe intervals: hiddenPeriods is for suspicionHiddenUntil, and so on. detector.step runs
// at least once in each interval, so setting such a deadline need not reschedule it.
const (
	hiddenPeriods = 1
	// firstSuspectPeriods replaces suspectPeriods for the first refutation of a process.
	suspectPeriods      = 60
	firstSuspectPeriods = 10
	// pendingPeriods is enough for the verdict to reach the member, and for its refutation to come back.
	pendingPeriods  = 2
	returnedPeriods = 10
	backPeriods     = 1
	deafPeriods     = 2
)

// ensureTracked returns the entry of a member for writing, and adds one if necessary. The pointer is valid until an entry is added
// or removed.
func (c *core) ensureTracked(e *records.Entry) *trackedMember {
	if w := c.trackedMembers.Find(e.Key()); w != nil {
		return w
	}
	return c.trackedMembers.Put(e.Key(), trackedMember{Subject: e.Subject()})
}

// trackingOf returns a copy of what this node tracks about a member. For a healthy member, that is the zero value.
func (c *core) trackingOf(key uint64) tracking {
	if w := c.trackedMembers.Find(key); w != nil {
		return w.tracking
	}
	return tracking{}
}
