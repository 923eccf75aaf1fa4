package calls

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/rtt"
)

const (
	// The congestion window, in messages. It is capped because all replies must fit the caller's receive queue.
	minWindow     = 8
	initialWindow = 64
	maxWindow     = 256
	// peerWindow is the flow-control window: the most messages in flight to one member. They and their replies must
	// leave room for probes in the queue of a connection.
	peerWindow = 24
	// A queueing delay above the probe interval divided by queueDelayDivisor is congestion: probes share the queues.
	queueDelayDivisor = 8
)

// window is the congestion window. It limits the messages in flight to all members together, to protect the caller's
// link and CPU. It grows by one with each timely reply, and is halved after a loss (RFC 5681) or when the queueing
// delay is high (RFC 6817).
type window struct {
	size, inFlight int
	// sent counts all transmissions, and so gives each its sendOrder. reductionOrder is its value when the window
	// was last halved.
	sent, reductionOrder uint64
	progress             ackProgress
	rtt                  rtt.Estimator
}

// newWindow returns the initial window. roundTrip is the mean round-trip time of probes, or 0 if it is unknown.
func newWindow(period, roundTrip time.Duration) window {
	w := window{size: initialWindow, rtt: rtt.New(4 * period)} // caps the timeout at one probe interval
	for i := 0; i < rtt.MinSamples && roundTrip > 0; i++ {
		w.rtt.Observe(roundTrip)
	}
	return w
}

func (w *window) hasRoom() bool { return w.inFlight < w.size }

// grow enlarges the window after a timely reply, but only if at least a quarter of it is in use (RFC 7661).
func (w *window) grow() {
	if 4*w.inFlight >= w.size {
		w.size = min(w.size+1, maxWindow)
	}
}

// congested halves the window after a loss or a late reply, once for all messages that were in flight together.
func (w *window) congested(x *exchange) {
	if x.sendOrder > w.reductionOrder {
		w.size, w.reductionOrder = max(w.size/2, minWindow), w.sent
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
