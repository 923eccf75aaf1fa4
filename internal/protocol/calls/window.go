package calls

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/protocol/rtt"
)

const (
	// The window of all members, in fragments. maxWindow also limits the window of one member.
	minWindow     = 8
	initialWindow = 64
	maxWindow     = 2048
	// maxQueued limits what may wait in queues, because it must leave room for probes in those of the transports. So
	// many datagrams or runs may be in flight nearby, and no window grows while so many of its fragments are delayed by queueing.
	maxQueued = 256
	// A queueing delay above the probe interval divided by queueDelayDivisor is congestion: probes share the queues.
	queueDelayDivisor = 8
)

// window is the congestion window for all members together, which protects the caller's link and CPU. It grows by
// one with each timely fragment, and is halved after a loss (RFC 5681) or when the queueing delay is high (RFC 6817).
type window struct {
	// All are in bytes. segment is the cost of a full fragment, queued what can be in local queues, and credit what may arrive unasked.
	segment, size, inFlight, queued, credit int
	// sent counts all transmissions, and so gives each its sendOrder. reductionOrder is its value when the window
	// was last halved.
	sent, reductionOrder uint64
	progress             ackProgress
	rtt                  rtt.Estimator
	// No credit is given before creditAt.
	creditAt Instant
}

// newWindow returns the initial window. roundTrip is the mean round-trip time of probes, or 0 if it is unknown.
func newWindow(segment int, period, roundTrip time.Duration) window {
	w := window{segment: segment, size: initialWindow * segment, rtt: rtt.New(4 * period)} // caps the timeout at one probe interval
	for i := 0; i < rtt.MinSamples && roundTrip > 0; i++ {
		w.rtt.Observe(roundTrip)
	}
	return w
}

func (w *window) hasRoom() bool { return w.inFlight < w.size && w.queued < maxQueued*w.segment }

// grow enlarges the window after bytes have arrived in time, but only if at least a quarter of it is in use (RFC 7661).
func (w *window) grow(bytes int) {
	if 4*w.inFlight >= w.size {
		w.size = min(w.size+bytes, maxWindow*w.segment)
	}
}

// congested halves the window after a loss or a late reply, once for all messages that were in flight together.
func (w *window) congested(x *exchange) {
	if x.sendOrder > w.reductionOrder {
		w.size, w.reductionOrder = max(w.size/2, minWindow*w.segment), w.sent
	}
}

// ackProgress holds the highest acknowledged sendOrder and the time of the last reply, for one peer or for all.
type ackProgress struct {
	sendOrder uint64
	at        Instant
}

func (p *ackProgress) note(now Instant, sendOrder uint64) {
	p.sendOrder, p.at = max(p.sendOrder, sendOrder), now
}

// lossDeadline returns the earliest time at which an exchange may count as lost: 0 if a later message was acknowledged.
// Otherwise each reply restarts its timeout, as it may be queued behind others (RFC 6298, section 5.3, and RFC 8985).
func (p *ackProgress) lossDeadline(x *exchange) Instant {
	if p.sendOrder > x.sendOrder {
		return 0
	}
	return p.at.Add(x.timeout)
}
