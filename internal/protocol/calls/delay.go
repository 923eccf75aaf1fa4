package calls

import "time"

const (
	// The bounds of a delayLimit, in fragments.
	initialDelayLimit = 24
	minDelayLimit     = 8
	// A reply is late if queues have delayed it by a quarter of the round-trip time, and at least by minQueueDelay.
	// lateReplies in a row are congestion; fewer may be jitter.
	minQueueDelay = 10 * time.Millisecond
	lateReplies   = 3
	// If replies are still late after futileReductions, the queue is not this node's. Delay is then ignored for competingPeriods.
	futileReductions = 4
	competingPeriods = 30
)

// delayLimit keeps the queue of the bottleneck short while only this node fills it, so that probes and small calls are neither
// dropped nor much delayed. It can only lower the window of the controller.
//
// It grows by half in each round trip until replies are first late, and afterwards in steps that rise the longer that goes well.
// Late replies reduce it to 0.7. If that does not help, another flow fills the queue, or the route has become longer. Yielding
// would then starve the calls, so delay is ignored for a while (the ineffectual backoff detection of CAIA Delay-Gradient).
type delayLimit struct {
	segment, size int
	// credit counts the bytes that have arrived in time since the limit last grew, and rounds the increases since
	// the last reduction. reductionOrder is window.sent at that reduction, or 0.
	credit, rounds int
	reductionOrder uint64
	// late counts the late replies in a row, and reductions those that they have caused. unreduced is the size before them.
	late, reductions, unreduced int
	// lateBehindRun is like late, but only for exchanges that were sent with more than a full run in flight. The first
	// run of a transfer finds the queue empty, so transfers of two or three long runs never have enough late replies in a row.
	lateBehindRun int
	// baseRTT estimates the round-trip time without the queues of this path.
	baseRTT      time.Duration
	ignoredUntil Instant
}

// observe adds a round-trip time, which may include the time of a handler up to handlerTime. flight is the bytes
// that were in flight with the exchange. It reports congestion.
func (l *delayLimit) observe(now Instant, sample, handlerTime time.Duration, flight int) (isCongested bool) {
	l.baseRTT = min(l.baseRTT, sample)
	isTimely := now < l.ignoredUntil || sample <= l.baseRTT+max(l.baseRTT/4, minQueueDelay)+handlerTime
	l.late++
	if isTimely {
		l.late, l.reductions = 0, 0
	}
	if flight <= MaxRun*l.segment {
		return l.late >= lateReplies
	}
	l.lateBehindRun++
	if isTimely {
		l.lateBehindRun = 0
	}
	return max(l.late, l.lateBehindRun) >= lateReplies
}

// reduce lowers the limit below the present window. sent is window.sent.
func (l *delayLimit) reduce(window int, sent uint64) {
	l.reductions++
	if l.reductions == 1 {
		l.unreduced = l.size
	}
	l.size, l.credit, l.rounds, l.reductionOrder = max(window*7/10, minDelayLimit*l.segment), 0, 0, sent
}

// isFutile reports whether the reductions have not ended the delay.
func (l *delayLimit) isFutile() bool { return l.reductions >= futileReductions }

// suspend takes the futile reductions back, and ignores delay up to a time. sample is the round trip that has remained.
func (l *delayLimit) suspend(until Instant, sample time.Duration) {
	l.size, l.baseRTT, l.ignoredUntil, l.reductionOrder = l.unreduced, sample, until, 0
}

// grow raises the limit after bytes have arrived, if they were timely.
func (l *delayLimit) grow(bytes int) {
	if l.late > 0 {
		return
	}
	l.credit += bytes
	switch {
	case l.reductionOrder == 0:
		l.size, l.credit = l.size+bytes/2, 0
	case l.credit >= l.size:
		l.size, l.credit = l.size+l.segment+min(l.rounds*l.segment, l.size/8), 0
		l.rounds = min(l.rounds+1, maxWindow) // more have no effect, and their product would overflow 32 bits
	}
	l.size = min(l.size, maxWindow*l.segment)
}
