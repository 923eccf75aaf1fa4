package calls

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/rtt"
)

const (
	// minWindow is the smallest size of the shared window, in fragments.
	minWindow = 8
	// initialWindow is the first size of the shared window, in fragments.
	initialWindow = 64
	// maxWindow is the largest size of the shared window, and of the window of one member, in fragments.
	maxWindow = 2048
	// maxQueued is the number of fragments that may wait in queues, where they must leave room for probes. It limits
	// sharedWindow.localBytes, and stops the growth of a window that would keep more fragments waiting (path.isQueued).
	maxQueued = 256
	// A queueing delay above the probe interval divided by queueDelayDivisor is congestion: probes share the queues.
	queueDelayDivisor = 8
)

// sharedWindow is a Caller's congestion window for many members together. It protects the caller's own link and CPU, which the
// windows of many single members (congestion_path.go) could overload. It grows by each byte that arrives in time, and is halved
// after a loss (RFC 5681) or when the queueing delay is high (RFC 6817). All members begin in one window, and slow ones move to
// further windows (congestion_tiers.go).
type sharedWindow struct {
	// fragmentCost is the size of a full fragment in bytes, with overhead.
	fragmentCost int
	// size is the limit for used, which the last transmission may exceed.
	size int
	// inFlight is the number of bytes of all exchanges (messages that await their reply) with responsive members.
	inFlight int
	// localBytes estimates how much of inFlight is still in the queues of the transports. Fragments that are sent together count
	// as one.
	localBytes int
	// credit is the number of response bytes that receivers may send unasked (congestion_credit.go).
	credit int
	// reductionOrder is the value of Caller.sent when the window was last halved. Only a later transmission can halve it again.
	reductionOrder uint64
	// rtt derives the retransmission timeout from the round trips to the window's members.
	rtt rtt.Estimator
	// creditAt is the time before which no credit is given, because a part of a large response was lost.
	creditAt Instant
	// uplinkFullUntil is idleTimeoutIntervals after the latest late reply to a large request.
	uplinkFullUntil Instant
	// fetchGrowth is the part of size that responses have added while uplinkFullUntil lay ahead. It says nothing about the uplink,
	// which may be much thinner than the downlink, so the next large request takes it back.
	fetchGrowth int
	// sendQueue is the round-robin queue of the peers that may have something to send.
	sendQueue []*peer

	// tier is the number of windows above this one.
	tier int
	// above is the window of the previous tier, or nil in the first.
	above *sharedWindow
	// below is the window of the next tier, or nil until a member moves there.
	below *sharedWindow
	// timely is the timely reply with the highest sendOrder.
	timely timelyReply
	// queueDelay is how long the latest reply has waited in queues.
	queueDelay time.Duration
	// losslessAt is the time of the latest timely reply from a member without recent losses.
	losslessAt Instant
	// checkedOrder is the value of Caller.sent when moveOvertakenDown last looked for slow members.
	checkedOrder uint64
	// scout is the exchange that is in flight although the window was full, or nil.
	scout *exchange
	// mayHaveScout is false if no waiting peer can get a scout. It saves searching sendQueue in every step.
	mayHaveScout bool
}

// newSharedWindow returns the initial window. roundTrip is the mean round-trip time of probes, or 0 if it is unknown.
func newSharedWindow(fragmentCost int, probeInterval, roundTrip time.Duration) sharedWindow {
	w := sharedWindow{fragmentCost: fragmentCost, size: initialWindow * fragmentCost}
	w.rtt = rtt.New(4 * probeInterval) // the estimator caps its timeout at a quarter of this argument
	if roundTrip > 0 {
		for range rtt.MinSamples {
			w.rtt.Observe(roundTrip)
		}
	}
	return w
}

// used returns the bytes that count against size. They include the tiers above, since all tiers load the caller's link.
func (w *sharedWindow) used() (bytes int) {
	for ; w != nil; w = w.above {
		bytes += w.inFlight
	}
	return bytes
}

// hasRoom reports whether more may be sent. The tiers above cannot take the smallest window away.
func (w *sharedWindow) hasRoom() bool {
	isOpen := w.inFlight < minWindow*w.fragmentCost || w.used() < w.size
	return isOpen && w.localBytes < maxQueued*w.fragmentCost
}

// grow enlarges the window after bytes have arrived in time, but only if at least a quarter of it is in use (RFC 7661).
func (w *sharedWindow) grow(bytes int) {
	if 4*w.used() >= w.size {
		w.size = min(w.size+bytes, maxWindow*w.fragmentCost)
	}
}

// undoFetchGrowth returns to the size that requests have proved.
func (w *sharedWindow) undoFetchGrowth() {
	w.size = max(w.size-w.fetchGrowth, minWindow*w.fragmentCost)
	w.fetchGrowth = 0
}

// congested halves the window after a loss or a late reply, once for all messages that were in flight together. sent is the
// Caller's count of transmissions.
func (w *sharedWindow) congested(x *exchange, sent uint64) {
	if x.sendOrder > w.reductionOrder {
		w.size = max(w.size/2, minWindow*w.fragmentCost)
		w.fetchGrowth /= 2
		w.reductionOrder = sent
	}
}

// ackProgress records how far the replies of one member, or of all members, have come. It tells a lost message from a message
// that only waits in a queue.
type ackProgress struct {
	// sendOrder is the highest exchange.sendOrder that a reply has acknowledged.
	sendOrder uint64
	// at is the time of the latest reply.
	at Instant
}

func (p *ackProgress) note(now Instant, sendOrder uint64) {
	p.sendOrder = max(p.sendOrder, sendOrder)
	p.at = now
}

// lossDeadline returns the earliest time at which an exchange may count as lost: 0 if a later message was acknowledged.
// Otherwise each reply restarts its timeout, as it may be queued behind others (RFC 6298, section 5.3, and RFC 8985).
func (p *ackProgress) lossDeadline(x *exchange) Instant {
	if p.sendOrder > x.sendOrder {
		return 0
	}
	return p.at.Add(x.timeout)
}
