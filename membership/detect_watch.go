package membership

import "github.com/hearsay-gossip/hearsay/internal/protocol/records"

// trackedMember has the timers and the suspicion that a node keeps for a member besides its record.
// Healthy members have none. A deadline is 0 when it is over, and a watch without any content is removed.
type trackedMember struct {
	// Subject is the member as the table has it.
	records.Subject
	tracking
}

type tracking struct {
	suspect
	// Until hiddenUntil, users do not see an accusation without a quorum: most are refuted at once.
	hiddenUntil Instant
	// Until routedUntil, the member is available although others have proof against it.
	routedUntil Instant
	// heardDeadAt is when the first envelope of the member arrived after its death, or 0.
	heardDeadAt Instant
	// Until deafUntil, a member that has refuted is still told that it was heard. The sender of its verdict may not know that.
	deafUntil Instant
	// Until suspectUntil, users see a suspect although it has refuted. On a bad link, the next
	// accusation follows soon.
	suspectUntil Instant
	// Until pendingUntil, users do not see a death that this node did not expect. It was most likely
	// declared on the other side of a split, and users would see half of the cluster die when that heals.
	// First the member has time to refute, and then others are asked for its record (isQueried).
	pendingUntil Instant
	isQueried    bool
	// A dead member that returns before briefUntil was only slow.
	briefUntil Instant
	// Until returnedUntil, the member counts as one that has returned from the dead together with this node.
	returnedUntil Instant
	// Until backUntil, users may not have seen yet that the member is back. A pending death does not hide that.
	backUntil Instant
	fallback  fallbackRoute
}

// suspect is the progress of a suspicion.
type suspect struct {
	// periods counts the whole periods with answers since the accusation arrived, or since this node last
	// reached the suspect. isCounting is true once the first of them has begun.
	periods               int
	isSuspect, isCounting bool
	// A refutation after lateAt shows that the member was slow, and not only unlucky.
	lateAt Instant
	// isVacant: a probe of this node has found a closed port. That can be so without an accusation.
	isPortClosed bool
	// isAnswered: an envelope of the suspect has been answered with its accusations in this period.
	isAnswered bool
	// isAccuser: this node accused, because its own probe failed.
	isAccuser bool
	// isProbing: this node probes the suspect in each period until it has a result.
	isProbing bool
}

// The deadlines of a watch, in periods. None is shorter than one, so detector.step learns of each in time.
const (
	hiddenPeriods = 1
	// A member stays Suspect for suspectPeriods, but shorter after its first refutation since its start.
	suspectPeriods      = 60
	firstSuspectPeriods = 10
	// The member must receive the verdict, and its answer must arrive.
	pendingPeriods  = 2
	returnedPeriods = 10
	backPeriods     = 1
	deafPeriods     = 2
)

// track returns the watch of a member, and adds one if there is none. The pointer is valid until a watch is
// added or removed.
func (c *core) track(e *records.Entry) *trackedMember {
	if w := c.trackedMembers.Find(e.Key()); w != nil {
		return w
	}
	return c.trackedMembers.Put(e.Key(), trackedMember{Subject: e.Subject()})
}

// tracked returns what the node knows of a member besides its record. That is usually the zero value.
func (c *core) tracked(key uint64) tracking {
	if w := c.trackedMembers.Find(key); w != nil {
		return w.tracking
	}
	return tracking{}
}
