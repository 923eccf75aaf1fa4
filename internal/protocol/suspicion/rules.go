package suspicion

import "math"

// This file has the rules of failure detection: how long a node waits for which evidence. Times are in periods (probe
// intervals), and T is the pause tolerance, 3 by default. Only periods in which the node gets answers count towards
// a verdict.
//
//	evidence                                         unavailable after     dead after
//	-----------------------------------------------  --------------------  ------------------------------
//	silence, and no helper replies either            -                     never: the node blames itself
//	silence, fewer than 3 accusers                   the verdict           5 T, and one more failed probe
//	silence, 3 accusers                              the verdict           T
//	silence, 3 accusers, member was slow lately      the verdict           3 T
//	closed port, found by the node's own probe       at once               as for silence
//	closed port or other node, found by 2 accusers   gossip interval / 2   T
//	any of these, and more verdicts are about due    unchanged             at most 1 period later
//	the member's own link loses most packets         10, by its own test   shown as dead meanwhile
//
// A member was slow if it took more than half a period to refute, or returned within 3 T of its death. That counts for 600.
// No verdict comes earlier than T, because leases rely on that, also those of earlier releases.
//
//	start of the fault that has caused a death       the member returns
//	-----------------------------------------------  ------------------------------------------------------
//	the first, or 60 or more after its last return   as soon as it has caught up
//	less than 60 after its last return: a flap       after 30, 60, then 120; each 120 alive undo one flap
//	link failed in one direction only, for 15 to 40  after 30
//	link lost most packets                           after 5 with a sound link, or 30 that lose less than half

// Case is what a node knows against a suspect.
type Case struct {
	// Accusers is the number of members that accuse it, and Live that of all live members, suspects included.
	Accusers, Live int
	// Proofs is the number of accusers that have found a closed port or another node at its address.
	Proofs int
	// WasSlow: it was slow within SlowPeriods.
	WasSlow bool
}

const (
	// fullQuorum is the number of accusers that silence needs. Proof needs proofQuorum, because a firewall between two
	// hosts can report a closed port too.
	fullQuorum  = 3
	proofQuorum = 2
	// slowFactor multiplies the tolerance for a member that was slow, and loneFactor without a quorum.
	slowFactor = 3
	loneFactor = 5
	// SlowPeriods is how long a member counts as slow.
	SlowPeriods = 600
	// jointPeriods is how long a verdict waits for others, so that users see them as one change.
	jointPeriods = 1
)

// AccusersNeeded returns the quorum for silence among n live members, suspects included.
func AccusersNeeded(n int) int { return min(fullQuorum, max(1, n-2)) }

// IsProven reports whether the process has almost certainly ended, so that it should get no more requests.
func (c Case) IsProven() bool {
	return c.Proofs >= min(proofQuorum, max(1, c.Live-1))
}

// HasQuorum reports whether there are enough accusers for the evidence.
func (c Case) HasQuorum() bool { return c.IsProven() || c.Accusers >= AccusersNeeded(c.Live) }

// Patience returns the periods that the suspect has to refute if there is a quorum.
func (c Case) Patience(tolerance int) int {
	if c.WasSlow && !c.IsProven() {
		return slowFactor * tolerance
	}
	return tolerance
}

// BriefPeriods returns how soon after its verdict a member must be back to count as slow. Patience would not have bridged a
// longer absence, and it delays the detection of a crash.
func BriefPeriods(tolerance int) int { return slowFactor * tolerance }

// LonePeriods returns the periods that a suspect has to refute if there is no quorum.
func LonePeriods(tolerance int) int { return loneFactor * tolerance }

// AwaitsNext reports whether a verdict that is overdue by some periods waits for one that is due in next periods.
func AwaitsNext(overdue, next int) bool { return next <= jointPeriods-overdue }

// Confirmers returns how many members probe a suspect that has lacked a quorum for some periods. Each probe waits in the
// socket of a paused process, so at first they are just enough for the quorum. They may have failed together with the
// suspect, so their number then grows quickly.
func Confirmers(periods int) int {
	counts := [...]int{fullQuorum - 1, 6, 18, 54}
	return counts[min(periods, len(counts)-1)]
}

// The delays of a return.
const (
	// A death is a flap if its fault began within flapPeriods of a return.
	flapPeriods = 60
	// FirstPenalty is the delay after the first flap. Each further one doubles it.
	FirstPenalty = 30
	// MaxPenalty is the longest delay.
	MaxPenalty = FirstPenalty << (maxFlaps - 1)
	maxFlaps   = 3
	// decayPeriods alive undo one flap.
	decayPeriods = 120
	// A link that works in one direction only is faulty rather than down, and tends to fail again (Rapid, section 7). Such an
	// outage costs FirstPenalty, unless that would be out of proportion to it, or too short to bridge a similar gap.
	MinOneWayOutage = 15
	MaxOneWayOutage = 40
)

// Flaps is the number of flaps that count against a member.
type Flaps int

// Die notes a death after some periods alive, and returns the periods for which the member stays out.
func (f *Flaps) Die(alive int) (penalty int) {
	if alive >= flapPeriods {
		*f = max(*f-Flaps(alive/decayPeriods), 0)
		return 0
	}
	*f = min(*f+1, maxFlaps)
	return FirstPenalty << (*f - 1)
}

// LinkSample counts the indirect probes that a node has requested to test its own link. A reply has crossed that link in
// both directions, and its result is that of a link between two other members.
type LinkSample struct {
	Requests, Replies int
	// Nacks counts the replies that say that the helper got no answer.
	Nacks int
	// Repeats counts the requests to a member that had just replied, and RepeatReplies their replies. A firewall that blocks
	// most members passes these, and random loss does not.
	Repeats, RepeatReplies int
}

const (
	// MinTestPeriods is the shortest test that finds a link lossy. Periods without any reply do not count: they may be an outage.
	MinTestPeriods = 10
	// MaxTestPeriods ends a test without a result.
	MaxTestPeriods = 120
	minReplies     = 12
	// SoundPeriods in a row end the absence of a member with a lossy link.
	SoundPeriods = 5
	// ReviewPeriods in which most requests get a reply end it too.
	ReviewPeriods = 30
)

// Add adds the counts of another sample.
func (s *LinkSample) Add(o LinkSample) {
	s.Requests += o.Requests
	s.Replies += o.Replies
	s.Nacks += o.Nacks
	s.Repeats += o.Repeats
	s.RepeatReplies += o.RepeatReplies
}

// IsSound reports whether the sample of one period has replies to three quarters of its requests, or to all repeats.
func (s LinkSample) IsSound() bool {
	return 4*s.Replies >= 3*s.Requests || s.Repeats > 2 && s.RepeatReplies >= s.Repeats
}

// BlamesNetwork reports whether other members fail to reach each other too.
func (s LinkSample) BlamesNetwork() bool { return s.Nacks >= 4 && 3*s.Nacks > s.Replies }

// IsPassable reports whether most requests got a reply.
func (s LinkSample) IsPassable() bool { return 2*s.Replies > s.Requests }

// IsLossy reports whether most requests were lost, while other members reach each other.
func (s LinkSample) IsLossy() bool {
	margin := 3 * math.Sqrt(float64(s.Requests)) / 2 // three standard deviations
	losesMost := float64(s.Replies) < float64(s.Requests)/2-margin && 100*s.RepeatReplies < 60*s.Repeats
	return losesMost && s.Replies >= minReplies && 5*s.Nacks <= s.Replies
}
