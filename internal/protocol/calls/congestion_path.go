package calls

import "time"

const (
	// runsPerWindow divides the window to give the length of a run, unless runLength finds a longer run safe.
	runsPerWindow = 8
	// shortRun is the number of fragments that a run in a small window may have even after congestion.
	shortRun = 4
	// pacingSlack is how long before its time a paced message may be sent. Timers are not more exact.
	pacingSlack = time.Millisecond
	// collapseTimeouts is the number of consecutive timeouts that count as persistent congestion (RFC 9002, section 7.6).
	collapseTimeouts = 3
)

// path is the congestion control for all calls to one member. It covers both directions, because the caller asks for the
// fragments of a response. Its window is the smaller of a loss-based and a delay-based limit, and is paced over the round trip.
// Caller.allow asks it what may be sent.
//
// An exchange is a message that awaits its reply, and a run is a set of fragments in one exchange. Each transmission has a
// sendOrder, from a count that the Caller keeps. The parameter sent is the present value of that count.
type path struct {
	// controller is the loss-based limit (congestion_cubic.go).
	controller controller
	// delay is the delay-based limit (congestion_delay.go).
	delay delayLimit
	// fragmentCost is the size of a full fragment in bytes, with overhead.
	fragmentCost int
	// inFlight is the number of bytes that were sent or asked for, and are neither known to have arrived nor counted as lost.
	inFlight int
	// credit is the number of response bytes that the member may send unasked. They are not part of inFlight.
	credit int
	// lossOrder is the count of transmissions when a loss last reduced the window. Transmissions up to that number neither
	// reduce nor grow the controller's window any more.
	lossOrder uint64
	// reducingExchange is the exchange whose timeout caused that reduction. It is nil once the reduction can no longer be undone.
	reducingExchange *exchange
	// lostSerial identifies the transmission of reducingExchange that timed out.
	lostSerial uint32
	// losses counts the reductions by loss that were not undone.
	losses int
	// sendAt is the time at which pacing allows the next message.
	sendAt Instant
	// loadedAt is the last time at which more than one fragment was in flight. Caller.Sweep restarts a path if that is long ago.
	loadedAt Instant
	// latestRTT is the latest sample of the round-trip time. It starts at the mean of all members.
	latestRTT time.Duration
	// minRTT estimates the round-trip time without the queues that this node causes. It starts like latestRTT, and each lower
	// sample replaces it.
	minRTT time.Duration
	// refreshAt is the time from which a sample under low load replaces minRTT even if it is higher, as routes can change.
	refreshAt Instant
}

func newPath(now Instant, fragmentCost int, meanRTT time.Duration) path {
	p := path{fragmentCost: fragmentCost, latestRTT: meanRTT, minRTT: meanRTT}
	p.restart(now)
	return p
}

// restart forgets the capacity of a path that has not been used for a while (RFC 7661).
func (p *path) restart(now Instant) {
	p.controller = newCubic(p.fragmentCost)
	p.reducingExchange = nil
	p.losses = 0
	p.loadedAt = now
	p.delay = delayLimit{fragmentCost: p.fragmentCost, size: initialDelayLimit * p.fragmentCost, baseRTT: p.minRTT}
}

// window returns how many bytes may be in flight.
func (p *path) window() int { return min(p.controller.window(), p.delay.size) }

// runLength returns how many fragments the next run may have. Long runs save CPU time, because each run wakes both processes, but
// they can overflow a short queue. shared is the size in bytes of the member's shared window.
func (p *path) runLength(shared int) int {
	fragments := min(p.window(), shared) / p.fragmentCost
	least := min(fragments/3, shortRun)
	switch {
	case p.losses > 0:
		// A queue may have overflowed, so runs stay short.
	case p.delay.baseRTT < pacingSlack/2:
		// The round trip is too short for pacing, so the window leaves in a burst anyway.
		least = fragments / 2
	case p.delay.reductionOrder == 0:
		// Delay has caused no reduction, so the link is not so slow that a long run would make its own reply late.
		least = min(fragments*2/3, initialPeerWindow)
	}
	return min(max(fragments/runsPerWindow, least, 1), MaxRun)
}

// pace moves sendAt on after bytes were sent. Once more than the initial window is in flight, a window is spread over two thirds
// of a round trip, because a burst can overflow the queue of the bottleneck.
func (p *path) pace(now Instant, bytes int) {
	if p.inFlight >= initialPeerWindow*p.fragmentCost {
		p.sendAt = max(p.sendAt, now).Add(p.delay.baseRTT * time.Duration(2*bytes) / time.Duration(3*p.window()))
	}
}

// mustWait reports whether pacing forbids a message now.
func (p *path) mustWait(now Instant) bool { return p.sendAt > now.Add(pacingSlack) }

// queueDelay returns how long the latest reply has waited in queues.
func (p *path) queueDelay() time.Duration { return p.latestRTT - p.minRTT }

// isQueued reports whether a window of this many bytes would keep more than maxQueued fragments waiting in queues. As in TCP
// Vegas, the waiting share of a window is the share of the round trip that exceeds the base.
func (p *path) isQueued(window int) bool {
	return time.Duration(window/p.fragmentCost)*(p.latestRTT-p.delay.baseRTT) > maxQueued*p.latestRTT
}

// localShare estimates how many of some bytes in flight can be in the local queues of the transports. The longer the round
// trip, the more of them are on the wire instead.
func (p *path) localShare(bytes int) int {
	return bytes / max(int(p.minRTT/(2*pacingSlack)), 1)
}

// grow enlarges both limits after bytes of an exchange have arrived. A limit grows only while a good part of it is in use.
func (p *path) grow(now Instant, x *exchange, bytes int) {
	isHalfUsed := 2*max(p.inFlight, x.flightSize) >= p.controller.window()
	if isHalfUsed && x.sendOrder > p.lossOrder {
		acked := bytes
		if x.opensDatagram { // a small datagram is lost as often as a full datagram, so its arrival must count as much
			acked = max(bytes, p.fragmentCost)
		}
		p.controller.acked(now, acked, p.latestRTT)
	}
	if 4*p.inFlight >= p.delay.size && !p.isQueued(p.delay.size) {
		p.delay.grow(bytes)
	}
}

// lost reduces the window after a timeout, once for all exchanges that were in flight together. It ignores a probe (a greeting)
// and a datagram that was alone in flight: the backoff of their timer is enough (RFC 8085, section 3.1.3).
func (p *path) lost(x *exchange, sent uint64) {
	if x.sendOrder > p.lossOrder && x.flightSize > p.fragmentCost && !x.isGreeting {
		p.controller.lost(max(x.flightSize, p.inFlight))
		p.losses++
		p.lossOrder = sent
		p.reducingExchange = x
		p.lostSerial = x.last.serial
	}
}

// undoSpuriousLoss is called when the transmission with a serial has completed an exchange. If the timeout of that transmission
// caused the last reduction, the message was only late, and the reduction is undone (RFC 4015).
func (p *path) undoSpuriousLoss(x *exchange, serial uint32) {
	if p.reducingExchange == x && p.lostSerial == serial {
		p.controller.undo()
		p.reducingExchange = nil
		p.losses--
	}
}

// delayed reacts to a series of late replies, the last of them to x. If reductions have proved futile, the path ignores delay
// until competeUntil.
func (p *path) delayed(x *exchange, sent uint64, competeUntil Instant) {
	switch {
	case x.sendOrder <= p.delay.reductionOrder:
		// The exchange was sent before the last reduction, and cannot show its effect.
	case x.flightSize <= minPeerWindow*p.fragmentCost:
		// No window would have allowed less.
	case p.delay.reductionOrder == 0 && x.flightSize <= initialDelayLimit*p.fragmentCost*2/3:
		// Without earlier congestion, so few bytes are hardly the cause of the delay.
	case p.delay.isFutile() && p.latestRTT < p.delay.worstRTT/2:
		// The queue shrinks with the window, so it is this node's own: the link has slowed down. The count begins again.
		p.delay.reductions = 0
	case p.delay.isFutile():
		p.delay.suspend(competeUntil, p.latestRTT)
	case p.delay.reductions > 0:
		// The window may be far above what is in use, and lowering only that part would seem futile.
		p.delay.reduce(min(p.window(), max(x.flightSize, p.inFlight)), sent)
	default:
		p.delay.reduce(p.window(), sent)
	}
}
