package calls

import (
	"slices"
	"time"
)

// A shared window (congestion_shared.go) protects the caller's own link. But a member that is slow or loses messages would shrink
// and fill it too, and so delay the calls to all others. This file tells the two cases apart, and keeps such members separate.
//
// The caller's own link delays all members alike. So if a message is overtaken, which means that another member answers a later
// message in time, the delay lies elsewhere. The overtaken member then moves down to the next tier: a further shared window, in
// which the same rules apply. It moves up again when it is as quick as the members above. Slow members still share a window,
// because their responses could otherwise flood the caller.
//
// Nothing can overtake while a window is full. One message, the scout, may therefore exceed it.

// maxTiers limits the number of shared windows. It is enough for near members, far members, and two kinds of trouble.
const maxTiers = 4

// timelyReply describes a reply that has met no long queue.
type timelyReply struct {
	// from is the member that has replied, or nil in the zero value.
	from *peer
	// sendOrder is that of the answered exchange.
	sendOrder uint64
	// roundTrip is the time that the reply took.
	roundTrip time.Duration
}

// overtakes reports whether the reply is from another member, and answers a later message.
func (r timelyReply) overtakes(x *exchange) bool {
	return r.sendOrder > x.sendOrder && r.from != x.delivery.peer
}

// isMuchSlower reports whether a round trip exceeds another by more than jitter explains.
func isMuchSlower(roundTrip, other time.Duration) bool { return roundTrip > 2*other+minQueueDelay }

// isTimely reports whether the latest reply of a peer has met at most half of the queueing delay that is congestion.
func (c *Caller) isTimely(p *peer) bool {
	return 2*p.path.queueDelay() <= c.cfg.ProbeInterval/queueDelayDivisor
}

// isLowLoad reports whether this node's own queues hardly add to a round trip in a window.
func (c *Caller) isLowLoad(w *sharedWindow) bool {
	inFlight := 0
	for other := &c.shared; other != nil; other = other.below {
		if other == w || other.queueDelay > minQueueDelay {
			inFlight += other.inFlight
		}
	}
	return inFlight < minWindow*c.fragmentCost
}

// noteTimelyReply records the timely reply to the last transmission of an exchange, and moves a recovered member up.
func (c *Caller) noteTimelyReply(now Instant, x *exchange) {
	p := x.delivery.peer
	w, reply := p.shared, timelyReply{p, x.sendOrder, p.path.latestRTT}
	if reply.sendOrder > w.timely.sendOrder {
		w.timely = reply
	}
	if now < p.lossyUntil {
		return
	}
	w.losslessAt = now
	for above := &c.shared; above != w; above = above.below {
		if reply.roundTrip <= above.timely.roundTrip*5/4+minQueueDelay/2 {
			c.move(p, above)
			return
		}
	}
}

// noteLateReply halves the shared window of a member whose reply has met a long queue. An overtaken member moves down first.
func (c *Caller) noteLateReply(now Instant, x *exchange) {
	p := x.delivery.peer
	if p.shared.timely.overtakes(x) {
		c.moveDown(p)
	}
	// A far member seems late until its distance is measured. Its tier gives a better guess than the mean of all members.
	if other := p.shared.timely.from; other != nil && p.shared.tier > 0 && p.path.refreshAt == 0 {
		p.path.minRTT = min(max(p.path.minRTT, other.path.minRTT), p.path.latestRTT)
	}
	if c.isTimely(p) {
		return
	}
	p.shared.congested(x, c.sent)
	if x.delivery.phase == sendingRest {
		p.shared.uplinkFullUntil = now.Add(idleTimeoutIntervals * c.cfg.ProbeInterval)
	}
}

// noteSharedLoss halves the shared window of a member that has lost a message. A short queue on the caller's link drops messages
// without delaying others, so the member moves down first only if it loses repeatedly while another member loses nothing.
func (c *Caller) noteSharedLoss(now Instant, x *exchange) {
	p := x.delivery.peer
	if now >= p.lossyUntil {
		p.lossySince = now
	}
	p.lossyUntil = now.Add(c.cfg.ProbeInterval)
	if x.last.at >= p.lossySince && p.shared.losslessAt > x.last.at {
		c.moveDown(p)
	}
	p.shared.congested(x, c.sent)
}

// moveOvertakenDown makes room in a full window by moving its slow members down. It looks at most once per round trip.
func (c *Caller) moveOvertakenDown(now Instant, w *sharedWindow) {
	if w.timely.sendOrder <= w.checkedOrder {
		return
	}
	w.checkedOrder = c.sent
	for _, x := range c.timers {
		p := x.delivery.peer
		holdsRoom := p.shared == w && x.charge.shared > 0
		if !holdsRoom || !w.timely.overtakes(x) {
			continue
		}
		roundTrip := p.replyTime()
		if x.isRun && c.cfg.HasStreams { // a stream loses nothing, and its timeout is too long to wait for
			roundTrip = max(roundTrip, now.Sub(x.last.at))
		}
		if isMuchSlower(roundTrip, w.timely.roundTrip) {
			c.moveDown(p)
		}
	}
}

// sendScout sends one message beyond a full window, to the quickest waiting member that has nothing in flight.
func (c *Caller) sendScout(now Instant, w *sharedWindow) {
	for w.scout == nil && w.mayHaveScout {
		at := w.quickestIdle()
		if at < 0 {
			w.mayHaveScout = false
			return
		}
		p := w.sendQueue[at]
		mode := c.sendModeOf(p)
		x := c.next(now, p, allowance{maxFragments: 1, single: true, bytes: c.cfg.FragmentBytes})
		if x == nil {
			w.unschedule(p)
			c.fillPipe(now, p)
			continue
		}
		w.scout = x
		c.send(now, x, mode)
	}
}

// quickestIdle returns the index in sendQueue of the idle peer with the shortest round trip, or -1.
func (w *sharedWindow) quickestIdle() int {
	best := -1
	for i, p := range w.sendQueue {
		hasMetQueue := isMuchSlower(p.path.latestRTT-ackDelay, p.path.minRTT) // a scout would only lengthen that queue
		if !p.isIdle() || hasMetQueue {
			continue
		}
		if best < 0 || p.replyTime() < w.sendQueue[best].replyTime() {
			best = i
		}
	}
	return best
}

// replyTime estimates how long the peer's next reply will take.
func (p *peer) replyTime() time.Duration { return max(p.path.latestRTT, p.unansweredFor) }

// isIdle reports whether the peer is responsive, and has nothing in flight.
func (p *peer) isIdle() bool { return p.path.inFlight == 0 && p.isResponsive() }

// offerScout notes that a peer waits. It allows a new scout if the peer would answer much sooner than the present scout.
func (w *sharedWindow) offerScout(p *peer) {
	if !p.isIdle() {
		return
	}
	w.mayHaveScout = true
	if w.scout != nil && isMuchSlower(w.scout.delivery.peer.replyTime(), p.replyTime()) {
		w.scout = nil
	}
}

// unschedule takes a peer out of sendQueue.
func (w *sharedWindow) unschedule(p *peer) {
	if p.isScheduled {
		w.sendQueue = slices.DeleteFunc(w.sendQueue, func(other *peer) bool { return other == p })
		p.isScheduled = false
	}
}

// moveDown moves a peer to the next tier, unless it is in the last.
func (c *Caller) moveDown(p *peer) {
	w := p.shared
	if w.tier == maxTiers-1 {
		return
	}
	if w.below == nil {
		w.below = &sharedWindow{tier: w.tier + 1, fragmentCost: w.fragmentCost, size: min(w.size, initialWindow*w.fragmentCost)}
		w.below.above = w
		w.below.rtt = w.rtt
		w.below.creditAt = w.creditAt
	}
	c.move(p, w.below)
}

// move puts a peer into another shared window, with all that it has in flight.
func (c *Caller) move(p *peer, to *sharedWindow) {
	from := p.shared
	for _, d := range p.slots.calls {
		if d == nil {
			continue
		}
		for _, x := range d.exchanges {
			from.replaceCharge(x.charge, charge{})
			to.replaceCharge(charge{}, x.charge)
			if from.scout == x {
				from.scout = nil
			}
		}
	}
	from.unschedule(p)
	p.shared = to
	c.schedule(p)
}
