package calls

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/rtt"
)

const (
	// The number of exchanges in flight starts at firstWindow. Their answers must fit the inbox of the caller.
	minWindow   = 8
	firstWindow = 64
	maxWindow   = 256
	// peerWindow limits those to one member. They and its answers must leave room for probes in the queue
	// of a connection.
	peerWindow = 24
	// queueFraction: exchanges may wait for this fraction of the probe interval in queues, which probes share.
	queueFraction = 8
)

// window limits the exchanges in flight to all members, so that they overload neither the link nor the CPU of
// the caller. It grows by one with each answer, and is halved after a loss (RFC 5681) or when answers are late
// (RFC 6817).
type window struct {
	size, flying int
	// sent numbers the exchanges in the order of their sends. Those up to reducedAt were sent before the last
	// reduction.
	sent, reducedAt uint64
	progress        progress
	rtt             rtt.Estimator
}

// newWindow returns the window for the first calls. roundTrip is that of probes, or 0.
func newWindow(period, roundTrip time.Duration) window {
	w := window{size: firstWindow, rtt: rtt.New(4 * period)} // its timeout is at most a period
	for i := 0; i < rtt.MinSamples && roundTrip > 0; i++ {
		w.rtt.Observe(roundTrip)
	}
	return w
}

func (w *window) hasRoom() bool { return w.flying < w.size }

// answered notes an answer that came in time. A window that is not used does not grow (RFC 7661).
func (w *window) answered() {
	if 4*w.flying >= w.size {
		w.size = min(w.size+1, maxWindow)
	}
}

// congested notes that an exchange was lost or late. All that were in flight together count once.
func (w *window) congested(x *exchange) {
	if x.order > w.reducedAt {
		w.size, w.reducedAt = max(w.size/2, minWindow), w.sent
	}
}

// progress is the latest exchange that was answered, of all or of those to one member, and the time of the
// last answer.
type progress struct {
	order uint64
	at    Instant
}

func (p *progress) note(now Instant, order uint64) { p.order, p.at = max(p.order, order), now }

// patientUntil returns until when an exchange is not lost yet. While only earlier ones are answered, it may
// wait in a queue behind them (RFC 6298, section 5.3, and RFC 8985).
func (p *progress) patientUntil(x *exchange) Instant {
	if p.order > x.order {
		return 0
	}
	return p.at.Add(x.timeout)
}
