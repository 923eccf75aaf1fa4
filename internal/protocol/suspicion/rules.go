package suspicion

import "math"

// This file has the rules of failure detection: how long a node waits for which evidence. An accuser is a member that has
// gossiped its suspicion after a failed probe, a helper probes on another member's behalf, and a verdict declares the
// suspect dead. A quorum is a sufficient number of accusers.
//
// All times, and all names with "periods", count probe intervals. T is the pause tolerance, 3 by default. Only intervals in
// which the node gets responses count towards a verdict.
//
//	evidence                                         unavailable after     dead after
//	-----------------------------------------------  --------------------  ------------------------------
//	silence, and no helper replies either            -                     never: the node blames itself
//	silence, fewer than 3 accusers                   the verdict           5 T, and one more failed probe
//	silence, 3 accusers                              the verdict           T
//	silence, 3 accusers, member was slow lately      the verdict           3 T
//	closed port, found by the node's own probe       at once               as for silence
//	closed port or other node, found by 2 accusers   gossip interval / 2   T
//	any of these, and more verdicts are about due    unchanged             at most 1 interval later
//	the member's own link loses most packets         10, by its own test   shown as dead meanwhile
//
// A member was slow if it took more than half an interval to refute, or returned within 3 T of its death. It stays so for
// 600 intervals. No verdict comes earlier than T, because a firewall can report a closed port for a process that runs.
//
// A running member that was declared dead delays its return if it is likely to fail again:
//
//	start of the fault that has caused a death       the member returns
//	-----------------------------------------------  ------------------------------------------------------
//	the first, or 60 or more after its last return   as soon as it has caught up
//	less than 60 after its last return: a flap       after 30, 60, then 120; each 120 alive undo one flap
//	link failed in one direction only, for 15 to 40  after 30
//	link lost most packets                           after 5 with a sound link, or 30 that lose less than half

// Case is what a node knows against a suspect.
type Case struct {
	// Accusers is the number of members that accuse the suspect.
	Accusers int
	// Live is the number of live members, including suspects and this node.
	Live int
	// HardAccusers is the number of accusers that have found a closed port or another node at its address.
	HardAccusers int
	// WasSlow is true if the suspect was slow within SlowPeriods.
	WasSlow bool
}

const (
	// maxAccusersNeeded is the number of accusers that are needed if the suspect is merely silent.
	maxAccusersNeeded = 3
	// maxProofsNeeded is the number of Case.Proofs that are needed instead. One is too few, because a firewall between two hosts
	// can report a closed port too.
	maxProofsNeeded = 2
	// slowFactor multiplies the pause tolerance for a member that was slow.
	slowFactor = 3
	// loneFactor multiplies the pause tolerance if there is no quorum.
	loneFactor = 5
	// SlowPeriods is how long a member counts as slow.
	SlowPeriods = 600
	// jointPeriods is how long a verdict waits for others, so that users see them as one change.
	jointPeriods = 1
)

// AccusersNeeded returns the quorum for silence among n live members, suspects included.
func AccusersNeeded(n int) int { return min(maxAccusersNeeded, max(1, n-2)) }

// IsCrashConfirmed reports whether the process has almost certainly ended, so that it should get no more requests.
func (c Case) IsCrashConfirmed() bool {
	return c.HardAccusers >= min(maxProofsNeeded, max(1, c.Live-1))
}

// HasEnoughAccusers reports whether there are enough accusers for the evidence.
func (c Case) HasEnoughAccusers() bool {
	return c.IsCrashConfirmed() || c.Accusers >= AccusersNeeded(c.Live)
}

// Patience returns how many probe intervals the suspect has to refute if there is a quorum. tolerance is T.
func (c Case) Patience(tolerance int) int {
	if c.WasSlow && !c.IsCrashConfirmed() {
		return slowFactor * tolerance
	}
	return tolerance
}

// BriefPeriods returns how soon after its verdict a member must be back to count as slow. After a longer absence, the
// extended Patience would not have prevented the verdict, and would only delay the detection of a real crash.
func BriefPeriods(tolerance int) int { return slowFactor * tolerance }

// LonePeriods returns how many probe intervals a suspect has to refute if there is no quorum.
func LonePeriods(tolerance int) int { return loneFactor * tolerance }

// AwaitsNext reports whether a verdict that has been due for overdue intervals should wait for another that is due in next
// intervals.
func AwaitsNext(overdue, next int) bool { return next <= jointPeriods-overdue }

// Confirmers returns how many members probe a suspect that has lacked a quorum for some intervals. Each probe waits in the
// socket of a paused process, so at first they are just enough for the quorum. They may have failed together with the
// suspect, so their number then grows quickly.
func Confirmers(periods int) int {
	counts := [...]int{maxAccusersNeeded - 1, 6, 18, 54}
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
	// maxFlaps is the number of flaps at which the delay stops growing.
	maxFlaps = 3
	// decayPeriods is how long a member must stay alive to have one flap forgiven.
	decayPeriods = 120
	// A link that works in one direction only is faulty rather than down, and tends to fail again (Suresh et al., Rapid, section
	// 7). So even the first such outage costs FirstPenalty, if its length is between these two bounds. For a shorter outage the
	// penalty would be out of proportion. A link with longer outages would probably fail again only after the penalty is over.
	MinOneWayOutage = 15
	MaxOneWayOutage = 40
)

// Flaps is the number of flaps that count against a member.
type Flaps int

// Die records a death of a member that has been back for alive probe intervals, and returns for how many it must delay its
// return.
func (f *Flaps) Die(alive int) (penalty int) {
	if alive >= flapPeriods {
		*f = max(*f-Flaps(alive/decayPeriods), 0)
		return 0
	}
	*f = min(*f+1, maxFlaps)
	return FirstPenalty << (*f - 1)
}

// LinkSample counts the indirect probes that a node has requested to test its own link. A reply has crossed that link in
// both directions, and its result describes a link between two other members.
type LinkSample struct {
	// Requests counts the requests that the node has sent to helpers.
	Requests int
	// Replies counts the replies of the helpers, whatever their result.
	Replies int
	// Nacks counts the replies that say that the helper got no response from its target.
	Nacks int
	// Repeats counts the requests that went to the helper which had replied last. If a firewall blocks most members, these
	// requests still succeed. With random loss, they fail as often as the others.
	Repeats int
	// RepeatReplies counts the replies to the requests in Repeats.
	RepeatReplies int
}

const (
	// MinTestPeriods is the shortest test that finds a link lossy. Intervals without any reply do not count: they may be an
	// outage.
	MinTestPeriods = 10
	// MaxTestPeriods ends a test without a result.
	MaxTestPeriods = 120
	// minReplies is the number of replies that IsLossy needs to judge the rest of the network.
	minReplies = 12
	// SoundPeriods is the number of sound intervals in a row after which a lossy link counts as repaired.
	SoundPeriods = 5
	// ReviewPeriods is the length of a sample by which a lossy link also counts as repaired, if the sample IsPassable.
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

// IsSound reports whether the sample of one interval has replies to three quarters of its requests, or to all repeats.
func (s LinkSample) IsSound() bool {
	hasAllRepeats := s.Repeats > 2 && s.RepeatReplies >= s.Repeats
	return 4*s.Replies >= 3*s.Requests || hasAllRepeats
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
