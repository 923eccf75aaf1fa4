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

// sharedWindow is a Caller's congestion window for all members together. It protects the caller's own link and CPU, which the
// windows of many single members (congestion_path.go) could overload. It grows by each byte that arrives in time, and is halved
// after a loss (RFC 5681) or when the queueing delay is high (RFC 6817).
type sharedWindow struct {
	// fragmentCost is the size of a full fragment in bytes, with overhead.
	fragmentCost int
	// size is the limit for inFlight, which the last transmission may exceed.
	size int
	// inFlight is the number of bytes of all exchanges (messages that await their reply) with responsive members.
	inFlight int
	// localBytes estimates how much of inFlight is still in the queues of the transports. Fragments that are sent together count
	// as one.
	localBytes int
	// credit is the number of response bytes that receivers may send unasked (congestion_credit.go).
	credit int
	// sent counts all transmissions, and so gives each its exchange.sendOrder.
	sent uint64
	// reductionOrder is the value of sent when the window was last halved. Only a later transmission can halve it again.
	reductionOrder uint64
	// progress records the latest reply from any member, for loss detection.
	progress ackProgress
	// rtt derives the retransmission timeout from the round trips to all members.
	rtt rtt.Estimator
	// creditAt is the time before which no credit is given, because a part of a large response was lost.
	creditAt Instant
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

func (w *sharedWindow) hasRoom() bool {
	return w.inFlight < w.size && w.localBytes < maxQueued*w.fragmentCost
}

// grow enlarges the window after bytes have arrived in time, but only if at least a quarter of it is in use (RFC 7661).
func (w *sharedWindow) grow(bytes int) {
	if 4*w.inFlight >= w.size {
		w.size = min(w.size+bytes, maxWindow*w.fragmentCost)
	}
}

// congested halves the window after a loss or a late reply, once for all messages that were in flight together.
func (w *sharedWindow) congested(x *exchange) {
	if x.sendOrder > w.reductionOrder {
		w.size = max(w.size/2, minWindow*w.fragmentCost)
		w.reductionOrder = w.sent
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
