package membership

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/suspicion"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// The time limits of the tests. Each holds for every seed, and follows from the constants of the
// protocol unless it says otherwise. Where the protocol draws lots, the limit is the time after
// which bad luck has a chance of about one in a million. Tests of the usual speed assert a mean
// or a median.

// The default configuration, and the default network of a cluster.
const (
	period         = DefaultProbeInterval
	gossipInterval = period / 5
	pauseTolerance = 3 * period
	// answerPatience is the time after which a node repeats a question.
	answerPatience = gossipInterval / 2
	// hopTime is the longest way of a datagram.
	hopTime = time.Millisecond
)

// Updates.
const (
	// exchangeTime is for datagrams that follow each other at once. It is too short for a
	// repetition, or for more than the first gossip round.
	exchangeTime = answerPatience / 2
	// spreadTime brings an update into all tables: the first gossip round reaches the members
	// that the eager push has missed, and these push it on.
	spreadTime = gossipInterval/firstRoundFraction + 20*hopTime
	// showTime brings an update into all views, which change once in a gossip interval.
	showTime = spreadTime + gossipInterval
	// fetchTime gets announced state. A node waits a gossip interval for it, and has asked the
	// owner before its requests slow down.
	fetchTime = gossipInterval + steadyAttempts*answerPatience + showTime
	// repairTime is for updates that miss a member. Digests may differ for maxSyncPeriods,
	// and the member exchanges one with its neighbour in every second period.
	repairTime = (maxSyncPeriods+2)*period + fetchTime
)

// transferTime brings state to all members of a small cluster. An answer has 16 datagrams. They
// overtake each other, so the next request may wait for half of the shortest probe timeout, 10 ms.
// A member can get the state from one that had to get it first.
func transferTime(bytes int) time.Duration {
	answers := time.Duration(bytes/(4*stateAnswerFactor*(defaultBudget-headerBytes)) + 1)
	return 2*answers*(10*time.Millisecond+2*hopTime) + showTime
}

// Joins and leaves.
const (
	// joinTime shows a few new members everywhere. A view can show them as Joining first.
	joinTime = showTime + gossipInterval
	// massStartTime is joinTime for many nodes, which wait up to a period for an answer.
	massStartTime = period + joinTime
	// restTime is massStartTime with partners, which rest until the crowd is over.
	restTime = pace.CalmPeriods*period + massStartTime
	// seedTime is a join after the longest wait between two Joins: 10 periods and a quarter more.
	seedTime = 10*period*5/4 + joinTime
	// lossyJoinTime is for a loss of 20 %, which costs 36 % of the Joins or their answers. A seed
	// gets 16 Joins in this time, the first seven within one seedTime.
	lossyJoinTime = 10 * seedTime
	// leaveTime is what Coordinator.Leave promises if a member answers.
	leaveTime = 2 * gossipInterval
)

// Failures.
const (
	// nextProbeTime is the wait for the next regular probe of a node.
	nextProbeTime = period + hopTime
	// failedProbeTime is the duration of a probe without an answer. The timeout begins at 20 ms,
	// and doubles in each round.
	failedProbeTime = roundTimeouts*20*time.Millisecond*(1<<suspicion.MaxRounds-1) + exchangeTime
	// accuseTime leads from a crash to the first accusation. The predecessor probes in every
	// second period, and the probe fails within another one.
	accuseTime = 3 * period
	// verdictTime leads from the first accusation to the death in all views. The period of the
	// accusation does not count for the pause tolerance.
	verdictTime = period + pauseTolerance + showTime
	// detectTime leads from a crash to the death in all views.
	detectTime = accuseTime + verdictTime
	// meanDetectTime bounds the mean of detectTime: a probe comes after a period, and the
	// accusation in the middle of one.
	meanDetectTime = period + failedProbeTime + period/2 + pauseTolerance
	// pendingTime shows a verdict that no accusation has announced. After pendingPeriods, a node
	// asks others for a gossip interval.
	pendingTime = pendingPeriods*period + gossipInterval + showTime
	// suspectTime shows a member as Up again after it has refuted, and firstSuspectTime after its
	// first refutation.
	suspectTime      = (suspectPeriods+1)*period + showTime
	firstSuspectTime = (firstSuspectPeriods+1)*period + showTime
	// pollTime brings a change to an observer, which asks once in a period.
	pollTime = period + showTime
)

var (
	// isolationTime isolates a node: the rest of a period, and the wait of a lone accuser.
	isolationTime = time.Duration(1+suspicion.LonePeriods(int(pauseTolerance/period)))*period + hopTime
	// massDetectTime is detectTime if the predecessor and the confirmers can be lost, too. The
	// accusation waits until the predecessor is accused, and the lone accuser probes once more.
	massDetectTime = 2*accuseTime + isolationTime + accuseTime + pendingTime
)

// meanOf returns the mean of some times.
func meanOf(times []time.Duration) (mean time.Duration) {
	for _, d := range times {
		mean += d / time.Duration(len(times))
	}
	return mean
}

// probeRoundTime is the time in which a node probes each of its peers. Every second probe follows
// the shuffled list, which leaves a member out for 2n−1 probes at most.
func probeRoundTime(peers int) time.Duration { return time.Duration(2*(2*peers-1)+1) * period }

// Returns.
const (
	// reconnectTime finds a single lost member or seed. A period has an attempt with the chance
	// reconnectShare, and 48 periods have none with the chance (3/4)⁴⁸.
	reconnectTime = 48*period + joinTime
	// returnTime brings back a member that has learned of its death, without its return delay.
	// It catches up for half a period, and its question can wait for the next period.
	returnTime = period/2 + period + showTime
	// firstPenalty and maxPenalty keep a member out that flaps.
	firstPenalty = suspicion.FirstPenalty * period
	maxPenalty   = suspicion.MaxPenalty * period
	// splitReturnTime brings back an isolated member after a long silence. It makes a reconnect
	// attempt in nearly every period.
	splitReturnTime = 2*period + returnTime
	// healTime merges the sides of a split, which return together and without a delay. Each side
	// makes a reconnect attempt in nearly every period, and anti-entropy may have to do the rest.
	healTime = 2*period + returnTime + repairTime
)
