package calls

import "time"

const (
	// A run has at least an eighth of the window. After congestion, a small window has runs of up to shortRun fragments.
	runsPerWindow = 8
	shortRun      = 4
	// pacingSlack is how early a message may be sent. Timers are not more exact.
	pacingSlack = time.Millisecond
	// collapseTimeouts in a row are persistent congestion (RFC 9002, section 7.6).
	collapseTimeouts = 3
)

// path is the congestion control of all calls to one member, in both directions. Sizes are in bytes.
type path struct {
	controller controller
	delay      delayLimit
	// segment is the cost of a full fragment, and credit what the member may send unasked.
	segment, inFlight, credit int
	// lossOrder is window.sent at the last loss that has reduced the window. lostExchange is its cause, while that may be only late.
	lossOrder    uint64
	lostExchange *exchange
	lostSerial   uint32
	// losses counts the reductions that were not undone.
	losses int
	// sendAt is the time for the next message, and loadedAt the last time at which more than a segment was in flight.
	sendAt, loadedAt Instant
	// latestRTT is the last round-trip time, and minRTT estimates it without the queues that this node causes. Both start at the
	// mean of all members. A lower sample replaces the estimate, and so does one taken under low load, from refreshAt on.
	latestRTT, minRTT time.Duration
	refreshAt         Instant
}

func newPath(now Instant, segment int, meanRTT time.Duration) path {
	p := path{segment: segment, latestRTT: meanRTT, minRTT: meanRTT}
	p.restart(now)
	return p
}

// restart forgets the capacity of a path that has not been used for a while (RFC 7661).
func (p *path) restart(now Instant) {
	p.controller, p.lostExchange, p.losses, p.loadedAt = newCubic(p.segment), nil, 0, now
	p.delay = delayLimit{segment: p.segment, size: initialDelayLimit * p.segment, baseRTT: p.minRTT}
}

func (p *path) window() int { return min(p.controller.window(), p.delay.size) }

// runLength returns the number of fragments in a run. Long runs save CPU time, because each wakes both processes, but can overflow
// a short queue. shared is the window of all members.
func (p *path) runLength(shared int) int {
	fragments := min(p.window(), shared) / p.segment
	least := min(fragments/3, shortRun)
	switch {
	case p.losses > 0:
	case p.delay.baseRTT < pacingSlack/2: // the link is fast, and the window not paced anyway
		least = fragments / 2
	case p.delay.reductionOrder == 0: // otherwise the link may be so slow that a long run makes itself late
		least = min(fragments*2/3, initialPeerWindow)
	}
	return min(max(fragments/runsPerWindow, least, 1), MaxRun)
}

// pace notes that bytes were sent. Beyond the initial window they are spread over two thirds of a round trip, because a burst can
// overflow the queue of the bottleneck.
func (p *path) pace(now Instant, bytes int) {
	if p.inFlight >= initialPeerWindow*p.segment {
		p.sendAt = max(p.sendAt, now).Add(p.delay.baseRTT * time.Duration(2*bytes) / time.Duration(3*p.window()))
	}
}

// queueDelay returns how long the latest reply has waited in queues.
func (p *path) queueDelay() time.Duration { return p.latestRTT - p.minRTT }

// isQueued reports whether a window would keep maxQueued fragments in queues, at the latest delay (TCP Vegas).
func (p *path) isQueued(window int) bool {
	return time.Duration(window/p.segment)*(p.latestRTT-p.delay.baseRTT) > maxQueued*p.latestRTT
}

// localShare returns how many of some bytes in flight can be in the queues of the transports. The others are on the wire.
func (p *path) localShare(bytes int) int {
	return bytes / max(int(p.minRTT/(2*pacingSlack)), 1)
}

// grow enlarges the window after bytes of an exchange have arrived, as far as it is in use.
func (p *path) grow(now Instant, x *exchange, bytes int) {
	if 2*max(p.inFlight, x.flight) >= p.controller.window() && x.sendOrder > p.lossOrder {
		credit := bytes
		if x.opensDatagram { // a small one is lost as often as a full one, so it must count as much
			credit = max(bytes, p.segment)
		}
		p.controller.acked(now, credit, p.latestRTT)
	}
	if 4*p.inFlight >= p.delay.size && !p.isQueued(p.delay.size) {
		p.delay.grow(bytes)
	}
}

// lost reduces the window, once for all exchanges that were in flight together. sent is window.sent. A single datagram has not
// used the window, and its timer backs off (RFC 8085, section 3.1.3).
func (p *path) lost(x *exchange, sent uint64) {
	if x.sendOrder > p.lossOrder && x.flight > p.segment && !x.isGreeting {
		p.controller.lost(max(x.flight, p.inFlight))
		p.losses++
		p.lossOrder, p.lostExchange, p.lostSerial = sent, x, x.last.serial
	}
}

// arrived notes which transmission has completed an exchange. If that has counted as lost, it was only late (RFC 4015).
func (p *path) arrived(x *exchange, serial uint32) {
	if p.lostExchange == x && p.lostSerial == serial {
		p.controller.undo()
		p.lostExchange, p.losses = nil, p.losses-1
	}
}

// delayed reacts to late replies, once for all exchanges that were in flight together. sent is window.sent.
func (p *path) delayed(x *exchange, sent uint64, competeUntil Instant) {
	switch {
	case x.sendOrder <= p.delay.reductionOrder || x.flight <= minPeerWindow*p.segment:
	case p.delay.reductionOrder == 0 && x.flight <= initialDelayLimit*p.segment*2/3: // so little is hardly the cause
	case p.delay.isFutile():
		p.delay.suspend(competeUntil, p.latestRTT)
	default:
		p.delay.reduce(p.window(), sent)
	}
}
