package calls

import "time"

const (
	// initialDelayLimit is the first size of a delayLimit, in fragments.
	initialDelayLimit = 24
	// minDelayLimit is the smallest size of a delayLimit, in fragments.
	minDelayLimit = 8
	// A reply is late if queues have delayed it by a quarter of the round-trip time, and at least by minQueueDelay.
	minQueueDelay = 10 * time.Millisecond
	// lateReplies is the number of consecutive late replies that count as congestion. Fewer may be jitter.
	lateReplies = 3
	// futileReductions is the number of reductions without a timely reply that show that this node does not cause the delay.
	futileReductions = 4
	// competingIntervals is for how many probe intervals delay is ignored after futileReductions.
	competingIntervals = 30
)

// delayLimit is the delay-based part of the congestion control for one member (congestion_path.go). CUBIC alone would fill the
// queue of the bottleneck link, which delays or drops probes and small calls. So the member's window is the smaller of CUBIC's
// window and this limit.
//
// The limit grows by half in each round trip until replies are first late, and afterwards in steps that get larger while replies
// stay timely. Late replies reduce it to 70%. If that does not help, another flow fills the queue, or the route has become
// longer. Yielding would then starve the calls, so delay is ignored for a while (the ineffectual backoff detection of CAIA
// Delay-Gradient).
type delayLimit struct {
	// fragmentCost is the size of a full fragment in bytes, with overhead.
	fragmentCost int
	// size is the limit for the bytes in flight.
	size int
	// timelyBytes counts the bytes that have arrived in time since size last grew or was reduced.
	timelyBytes int
	// rounds counts the increases of size since the last reduction.
	rounds int
	// reductionOrder is the Caller's count of transmissions at the last reduction. Late replies to transmissions up to that
	// number cause no second reduction. It is 0 during the fast growth at the start, and after suspend.
	reductionOrder uint64
	// late counts the late replies since the last timely reply.
	late int
	// reductions counts the reductions since the last timely reply.
	reductions int
	// unreduced is the size before the first of these reductions. suspend restores it.
	unreduced int
	// worstRTT is the longest round trip since the first of these reductions.
	worstRTT time.Duration
	// lateBehindRun is like late, but considers only messages that were sent with more than a full run (MaxRun fragments) in
	// flight. The first run of a transfer finds the queue empty, and resets late. Transfers of two or three long runs would
	// therefore never reach lateReplies.
	lateBehindRun int
	// baseRTT estimates the round-trip time without the queueing that calls to this member cause.
	baseRTT time.Duration
	// ignoredUntil is the time before which every reply counts as timely. suspend sets it.
	ignoredUntil Instant
}

// detectCongestion adds a sample of the round-trip time, and reports whether the path is congested. Up to handlerTime of the
// sample may have been spent in a handler. flight is the number of bytes that were in flight when the sampled message was sent.
func (l *delayLimit) detectCongestion(now Instant, sample, handlerTime time.Duration, flight int) (isCongested bool) {
	l.baseRTT = min(l.baseRTT, sample)
	l.worstRTT = max(l.worstRTT, sample)
	isTimely := now < l.ignoredUntil || sample <= l.baseRTT+max(l.baseRTT/4, minQueueDelay)+handlerTime
	l.late++
	if isTimely {
		l.late = 0
		l.reductions = 0
	}
	if flight <= MaxRun*l.fragmentCost {
		return l.late >= lateReplies
	}
	l.lateBehindRun++
	if isTimely {
		l.lateBehindRun = 0
	}
	return max(l.late, l.lateBehindRun) >= lateReplies
}

// reduce sets the limit to 70% of the member's present window. sent is the Caller's count of transmissions.
func (l *delayLimit) reduce(window int, sent uint64) {
	l.reductions++
	if l.reductions == 1 {
		l.unreduced = l.size
		l.worstRTT = 0
	}
	l.size = max(window*7/10, minDelayLimit*l.fragmentCost)
	l.timelyBytes = 0
	l.rounds = 0
	l.reductionOrder = sent
}

// isFutile reports whether the reductions have not ended the delay.
func (l *delayLimit) isFutile() bool { return l.reductions >= futileReductions }

// suspend takes the futile reductions back, and ignores delay up to a time. sample is the latest round-trip time, which becomes
// the new base, since the reductions could not lower it.
func (l *delayLimit) suspend(until Instant, sample time.Duration) {
	l.size = l.unreduced
	l.baseRTT = sample
	l.ignoredUntil = until
	l.reductionOrder = 0
}

// grow raises the limit after bytes have arrived, if they were timely.
func (l *delayLimit) grow(bytes int) {
	if l.late > 0 {
		return
	}
	l.timelyBytes += bytes
	switch {
	case l.reductionOrder == 0: // no congestion so far
		l.size = l.size + bytes/2
		l.timelyBytes = 0
	case l.timelyBytes >= l.size: // about one round trip has passed
		l.size = l.size + l.fragmentCost + min(l.rounds*l.fragmentCost, l.size/8)
		l.timelyBytes = 0
		l.rounds = min(l.rounds+1, maxWindow) // without a cap, the product above would overflow 32 bits
	}
	l.size = min(l.size, maxWindow*l.fragmentCost)
}
