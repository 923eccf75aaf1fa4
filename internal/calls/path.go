package calls

import "time"

const (
	// peerWindow is the smallest window of one member, and the most exchanges in flight to it that are not runs. Those
	// and their replies must leave room for probes in the queue of a connection.
	peerWindow = 24
	// A run has an eighth of the window, and at least minRun fragments.
	runsPerWindow = 8
	minRun        = 4
	// A reply is late if queues have delayed it by a quarter of the round-trip time, and at least by minQueueDelay.
	// lateReplies in a row are congestion; fewer may be jitter.
	minQueueDelay = 10 * time.Millisecond
	lateReplies   = 3
	// After doubtReplies late replies in a row at the smallest window, the round trip itself may have become longer.
	doubtReplies = 16
	// pacingSlack is how early a run may be sent. Timers are not more exact.
	pacingSlack = time.Millisecond
)

// path is the congestion control of the transfers to and from one member. It fills the link, and keeps the queue of
// the bottleneck short, so that probes and small calls are neither dropped nor much delayed.
//
// The window grows by half in each round trip until the first congestion. Doubling would overflow a queue of one
// round trip before a reply can tell. Afterwards it grows by one fragment in each round trip, and faster the longer
// that goes well (as in H-TCP). A loss or late replies reduce it to 0.7 (RFC 9438), which empties the queue.
type path struct {
	window, inFlight int
	// credit counts the fragments that have arrived in time since the window last grew, and rounds the increases since
	// the last reduction. reductionOrder is window.sent at that reduction, or 0.
	credit, rounds int
	reductionOrder uint64
	// late counts the late replies in a row.
	late int
	// sendAt is the time for the next run.
	sendAt Instant
	// latestRTT is the last round-trip time. minRTT estimates it without the queues that this node causes, and baseRTT
	// without those of this path. All start at the mean of all members. A lower sample replaces both estimates, and
	// so does one taken under low load, from refreshAt on.
	latestRTT, minRTT, baseRTT time.Duration
	refreshAt                  Instant
	// isMeasuring: runs wait until a single fragment has been sent with none of them ahead of it. Its round-trip time
	// replaces baseRTT (as ProbeRTT in BBR). measureAt is the earliest time for that.
	isMeasuring bool
	measureAt   Instant
}

func newPath(meanRTT time.Duration) path {
	return path{window: peerWindow, latestRTT: meanRTT, minRTT: meanRTT, baseRTT: meanRTT}
}

// pace notes that a run is sent. Runs are spread over two thirds of a round trip, because a burst of a whole
// window can overflow the queue of the bottleneck.
func (p *path) pace(now Instant, fragments int) {
	p.sendAt = max(p.sendAt, now).Add(p.baseRTT * time.Duration(2*fragments) / time.Duration(3*p.window))
}

// observe adds a round-trip time, which may include the time of a handler up to handlerTime. It reports congestion.
func (p *path) observe(sample, handlerTime time.Duration) (isCongested bool) {
	p.latestRTT, p.minRTT, p.baseRTT = sample, min(p.minRTT, sample), min(p.baseRTT, sample)
	if p.late++; sample <= p.baseRTT+max(p.baseRTT/4, minQueueDelay)+handlerTime {
		p.late = 0
	}
	return p.late >= lateReplies
}

// doubt begins a measurement if the smallest window does not end the delay, at most once in an interval.
func (p *path) doubt(now Instant, interval time.Duration) {
	if p.late >= doubtReplies && p.window == peerWindow && now >= p.measureAt {
		p.isMeasuring, p.measureAt = true, now.Add(interval)
	}
}

// queueDelay returns how long the latest reply has waited in queues.
func (p *path) queueDelay() time.Duration { return p.latestRTT - p.minRTT }

// isQueued reports whether a window would keep maxQueued fragments in queues, at the latest delay (TCP Vegas).
func (p *path) isQueued(window int) bool {
	return time.Duration(window)*(p.latestRTT-p.baseRTT) > maxQueued*p.latestRTT
}

// grow enlarges the window after fragments have arrived, if they were timely and at least a quarter of it is in use.
func (p *path) grow(fragments int) {
	if p.late > 0 || 4*p.inFlight < p.window || p.isQueued(p.window) {
		return
	}
	switch p.credit += fragments; {
	case p.reductionOrder == 0:
		p.window, p.credit = p.window+p.credit/2, p.credit%2
	case p.credit >= p.window:
		p.window, p.credit, p.rounds = p.window+1+min(p.rounds, p.window/8), 0, p.rounds+1
	}
	p.window = min(p.window, maxWindow)
}

// congested reduces the window, once for all exchanges that were in flight together. sent is window.sent.
func (p *path) congested(x *exchange, sent uint64) {
	if x.sendOrder > p.reductionOrder && (x.isRun || p.window > peerWindow) { // small calls alone do not end the fast start
		p.window, p.credit, p.rounds, p.reductionOrder = max(p.window*7/10, peerWindow), 0, 0, sent
	}
}
