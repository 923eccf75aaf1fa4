package calls

import (
	"container/heap"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file sends and retransmits exchanges. An exchange is a message of one call, or a run of up to 64 fragments, that awaits
// its reply (caller_exchange.go). caller_schedule.go chooses the exchange. The code here builds its messages, charges it to the
// congestion windows, and runs its timer.
//
// In a message, Channel is the method, Piece the index of a fragment, and LastPiece the index of the last fragment. doc.go
// defines the other terms.

const (
	// greetAfterTimeouts is the number of consecutive timeouts after which a member gets probes instead of messages.
	// Probes are small, and even a version that does not support calls acknowledges them.
	greetAfterTimeouts = 4
	// maxDoublings limits the exponential backoff of the retransmission timeout.
	maxDoublings = 6
	// streamTimeouts is how many retransmission timeouts a run on a stream may take.
	streamTimeouts = 8
)

// sendMode says what is sent for an exchange.
type sendMode uint8

const (
	asMessage  sendMode = iota // the exchange's own messages
	asGreeting                 // a probe in their place, to learn whether the receiver replies at all
)

// Step handles expired timers, sends what the windows allow, and returns when Step must be called again.
func (c *Caller) Step(now Instant) Instant {
	for len(c.timers) > 0 && c.timers[0].dueAt <= now {
		c.expire(now, c.timers[0])
	}
	for len(c.withArrivals) > 0 {
		c.admit(now, pop(&c.withArrivals))
	}
	c.paced = slices.DeleteFunc(c.paced, func(p *peer) bool {
		p.isPaced = p.path.mustWait(now)
		if !p.isPaced {
			c.schedule(p)
		}
		return !p.isPaced
	})
	for len(c.urgent) > 0 {
		p := pop(&c.urgent)
		c.sendUrgent(now, p)
		p.isUrgent = false
	}
	c.stepPipes(now)
	for w := &c.shared; w != nil; w = w.below {
		c.fillWindow(now, w)
	}
	nextRefusal := c.endRefused(now)
	nextRelease := c.sendReleases(now)
	next := min(nextRefusal, nextRelease)
	if len(c.timers) > 0 {
		next = min(next, c.timers[0].dueAt)
	}
	for _, p := range c.paced {
		next = min(next, p.path.sendAt-p.path.sendAt%Instant(pacingSlack)) // rounded down, so that one step serves many peers
	}
	for _, p := range c.piped {
		next = min(next, p.pipe.markAt)
	}
	return next
}

// send transmits an exchange, unless the deadline of its call has passed. It returns the size of the payload in bytes.
func (c *Caller) send(now Instant, x *exchange, mode sendMode) (size int) {
	d := x.delivery
	p := d.peer
	if now >= d.call.deadline {
		c.giveUp(now, d)
		return 0
	}
	x.isRun = x.fragments.len() > 1
	x.isGreeting = mode == asGreeting
	x.credit = 0
	out := Outgoing{To: p.Process, Message: hearsayv1.AppMessage{
		Number: d.call.Number, Receiver: p.Nonce, Slot: d.slot, Piece: x.fragments.lowest(), Serial: d.serial,
	}}
	if x.isRun {
		out.Message.Run = x.fragments.bits
	}
	switch {
	case x.isGreeting:
		out.IsGreeting = true
		// If the peer stays silent, other members are asked to probe it too (caller_link.go).
		out.AsksOthers = c.noteGreeting(now, &p.link)
		c.Out = append(c.Out, out)
	case d.phase < polling:
		// The phases before polling send the request.
		size = c.sendRequest(now, x, out)
	default: // a message without a method asks for response fragments
		c.Out = append(c.Out, out)
	}
	c.markInFlight(now, x, transmission{d.serial, now}, size)
	d.serial++
	return size
}

// markInFlight records a transmission of size payload bytes, charges it to the windows, and starts the retransmission timer.
func (c *Caller) markInFlight(now Instant, x *exchange, sent transmission, size int) {
	d := x.delivery
	p := d.peer
	x.state = inFlight
	x.isSampled = false
	x.last = sent
	if x.attempts == 0 {
		x.first = sent
	}
	c.sent++
	x.sendOrder = c.sent

	// Messages to unresponsive peers do not count against the shared window, so that dead members cannot block other calls.
	x.usesSharedWindow = p.isResponsive()
	x.isLowLoad = c.isLowLoad(p.shared)
	c.setCharge(x, c.chargeOf(x, size))
	x.flightSize = p.path.inFlight
	if x.flightSize > c.fragmentCost {
		p.path.loadedAt = now
	}
	p.path.pace(now, x.charge.path)
	c.noteTurn(d, x.charge.path)

	x.opensDatagram = p.sentAt != now
	p.sentAt = now
	d.sentAt = now
	if p.timeouts > 1 {
		p.unresponsiveAt = now.Add(1) // later than the start of a call in this very step
	}
	p.silentSince = min(p.silentSince, now)

	x.timeout = c.backOff(x, max(x.attempts, p.timeouts))
	if c.cfg.MinTimeout != nil {
		x.timeout = max(x.timeout, c.cfg.MinTimeout(d.call.Method))
	}
	x.attempts++
	x.dueAt = now.Add(x.timeout)
	heap.Push(&c.timers, x)
}

// sendRequest sends the request fragments of an exchange, each as a copy of out. It returns their size.
func (c *Caller) sendRequest(now Instant, x *exchange, out Outgoing) (size int) {
	d, m := x.delivery, &out.Message
	m.Channel = d.call.Method
	m.TimeoutMillis = d.call.millisLeft(now)
	out.IsBulk = x.isRun
	if x.isRun {
		d.peer.shared.undoFetchGrowth()
	}
	for index := range x.fragments.all {
		d.call.request.putFragment(m, index, c.cfg.FragmentBytes)
		// If the last fragment has room, it carries credit: the number of further response fragments that may be sent unasked.
		if m.Piece == m.LastPiece && len(m.Header)+len(m.Payload)+creditBytes <= c.cfg.FragmentBytes {
			x.credit = c.creditFor(now, x)
			m.Credit = x.credit
			d.credit = max(d.credit, x.credit)
		}
		c.Out = append(c.Out, out)
		size += len(m.Header) + len(m.Payload)
	}
	d.isSent = true
	if m.Piece == m.LastPiece { // the receiver can now have the complete request
		d.result.MayHaveRun = true
	}
	return size
}

// timeout returns the retransmission timeout for a peer, before backoff.
func (c *Caller) timeout(p *peer) time.Duration {
	return max(p.shared.rtt.Timeout(), 2*p.path.latestRTT, 2*ackDelay)
}

// backOff returns the retransmission timeout after consecutive timeouts, at most one probe interval. It stays short
// for the first few timeouts, which packet loss can explain.
func (c *Caller) backOff(x *exchange, timeouts int) time.Duration {
	p := x.delivery.peer
	timeout := c.timeout(p)
	switch {
	case p.link.isUnderTest(): // a quick series of probes checks for a blocked link (caller_link.go)
		return c.cfg.ProbeInterval / missedGreetings
	case p.timeouts > maxDoublings:
		return c.cfg.ProbeInterval
	case x.isRun && c.cfg.HasStreams: // the transport retransmits by itself
		return min(streamTimeouts*timeout, c.cfg.ProbeInterval)
	}
	doublings := min(max(timeouts-1, 0), maxDoublings) // one loss is no reason to wait longer
	return min(timeout<<doublings, max(4*timeout, c.cfg.ProbeInterval/4), c.cfg.ProbeInterval)
}

// expire handles the timer of an exchange, which ends either a pause or the wait for a reply. It queues the exchange to be sent,
// unless replies to earlier messages suggest that its own reply is still on the way (ackProgress.lossDeadline).
func (c *Caller) expire(now Instant, x *exchange) {
	if x.state == inFlight {
		x.dueAt = max(x.delivery.peer.progress.lossDeadline(x), c.progress.lossDeadline(x))
		if x.dueAt > now {
			heap.Fix(&c.timers, x.heapIndex)
			return
		}
		c.noteLoss(now, x)
	}
	c.requeue(x)
}

// noteLoss reduces the congestion windows for a lost exchange, and counts a timeout if the peer has been silent since it was sent.
func (c *Caller) noteLoss(now Instant, x *exchange) {
	p := x.delivery.peer
	c.Stats.Repeated++
	p.path.lost(x, c.sent)
	if x.usesSharedWindow {
		c.noteSharedLoss(now, x)
	}
	x.noteOverdueResponse()
	hasReplied := p.progress.at > x.last.at
	isCounted := x.sendOrder <= p.timeoutOrder // exchanges that were in flight together count as one timeout
	if hasReplied || isCounted {
		return
	}
	if !p.isResponsive() {
		p.unansweredFor = max(p.unansweredFor, x.timeout)
	}
	p.timeouts++
	p.timeoutOrder = c.sent
	// Continued silence after the loss that reduced the window counts as persistent congestion.
	if p.timeouts == collapseTimeouts && p.path.reducingExchange != nil {
		p.path.controller.collapsed()
	}
}

func (c *Caller) requeue(x *exchange) {
	d := x.delivery
	at := len(d.lane.retransmits)
	if !d.isSent {
		// So far only probes were sent for this call. It goes ahead of real retransmissions, which the network may always drop.
		at = 0
	}
	d.lane.retransmits = slices.Insert(d.lane.retransmits, at, x)
	c.setState(x, queued)
	c.schedule(d.peer)
}

// pause makes an exchange wait before it polls a running handler, or retries at a busy receiver. The wait is half the call's age,
// so that slow calls cost few messages. It is at least the retransmission timeout, but never more than longest.
func (c *Caller) pause(now Instant, x *exchange, longest time.Duration) {
	d := x.delivery
	d.sampleLatencySoFar(now)
	age := now.Sub(d.startedAt)
	wait := max(c.timeout(d.peer), age/2)
	if d.phase == polling && d.lane.started > manySlots { // early polls of many calls would fill the window
		wait = max(wait, d.lane.load.latency*9/8-age)
	}
	if d.wholeState == wholeInPipe { // the request is still in transit, so a poll only shows that the member is alive
		wait = max(wait, c.cfg.ProbeInterval/4)
	}
	c.setState(x, paused)
	x.attempts = 0
	x.dueAt = now.Add(min(wait, longest))
	heap.Push(&c.timers, x)
}

// close ends an exchange for good, and removes it from its delivery.
func (c *Caller) close(x *exchange) {
	d := x.delivery
	c.setState(x, closed)
	if d.peer.path.reducingExchange == x {
		d.peer.path.reducingExchange = nil
	}
	d.exchanges = slices.DeleteFunc(d.exchanges, func(other *exchange) bool { return other == x })
}

// setState changes the state of an exchange. It stops its timer, and no longer counts it as in flight.
func (c *Caller) setState(x *exchange, next exchangeState) {
	if x.state == inFlight || x.state == paused {
		heap.Remove(&c.timers, x.heapIndex)
	}
	if x.state == inFlight {
		c.setCharge(x, charge{})
		c.schedule(x.delivery.peer)
	}
	if w := x.delivery.peer.shared; w.scout == x {
		w.scout = nil
	}
	x.state = next
}
