package calls

import (
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file has the caller's part in whole messages: large requests and responses that travel unfragmented over a reliable
// transport, such as TCP. A pipe (whole_pipe.go) tracks them: the sender follows them with a small mark, and when the other side
// echoes the mark, the messages have passed, which means that they have arrived or are lost.
//
// After it sends a whole request, the caller polls for the response. Polls overtake the request, so at first the receiver replies
// that it does not know the call (the outcome Forgotten). The same reply after the request has passed proves a loss, and the
// caller sends the request again in fragments. doc.go defines the other terms.

// maxPipedBytes limits the size of the whole requests in transit to all responsive members, because the transport holds a copy of
// each request.
const maxPipedBytes = 2 * maxPipeWindow

// wholeState is what a caller knows about a whole request.
type wholeState uint8

const (
	wholeSettled wholeState = iota // the request does not travel whole, or a reply has shown what became of it
	wholeInPipe                    // the request is in transit, and polls can overtake it
	wholePassed                    // the request has arrived or is lost, and the next poll will show which
)

// sendsWhole reports whether the large requests of a lane (one method at one peer) should now travel whole.
func (c *Caller) sendsWhole(now Instant, p *peer, l *lane) bool {
	if c.cfg.IsReliable == nil || now < p.pipe.stuckUntil {
		return false
	}
	if l.isUrgent { // the request would wait in the pipe behind other methods
		return false
	}
	if l.deferred > 0 { // the receiver is busy, and would drop the request
		return false
	}
	if c.isBehindSlowPipes(p) { // fragments need no copy of the whole request
		return false
	}
	// Only retransmission timeouts make the caller find out why a member is silent. If the lane has no started call whose polls
	// can time out, fragments must do that.
	isSilent := !p.isResponsive() || min(p.pipe.silence(now), now.Sub(p.progress.at)) >= c.cfg.ProbeInterval
	if isSilent && l.started == 0 {
		return false
	}
	return c.cfg.IsReliable(p.Process) && c.cfg.Reach(p.Process) == Reachable
}

// isBehindSlowPipes reports whether much slower members have used up maxPipedBytes, and left nothing for a peer.
func (c *Caller) isBehindSlowPipes(p *peer) bool {
	if c.pipedBytes < maxPipedBytes || !p.pipe.isEmpty() {
		return false
	}
	own := max(p.pipe.delay, p.path.latestRTT)
	if p.progress.at == 0 { // the member has never replied, and may be as slow as the others
		own = max(own, c.cfg.ProbeInterval/queueDelayDivisor)
	}
	return c.pipedDelay > 2*own+pipeQueueTime
}

// fillPipe sends whole requests to a responsive peer, as long as its pipe and maxPipedBytes have room.
func (c *Caller) fillPipe(now Instant, p *peer) {
	for p.isResponsive() && p.pipe.hasRoom() {
		if c.pipedBytes >= maxPipedBytes {
			if !p.isAwaitingPipe {
				p.isAwaitingPipe = true
				c.awaitingPipe = append(c.awaitingPipe, p)
			}
			return
		}
		d := c.nextWhole(now, p)
		switch {
		case d == nil:
			return
		case now >= d.call.deadline:
			c.giveUp(now, d)
		default:
			c.sendWhole(now, d)
		}
	}
}

// nextWhole begins the whole request whose turn it is, and returns it or nil.
func (c *Caller) nextWhole(now Instant, p *peer) *delivery {
	if c.cfg.IsReliable == nil {
		return nil
	}
	slices.SortStableFunc(p.lanes, byTurn)
	for _, l := range p.lanes {
		if len(l.large) == 0 || !c.sendsWhole(now, p, l) {
			continue
		}
		if d := c.begin(now, &l.large, MaxBytes+MaxHeaderBytes); d != nil {
			return d
		}
	}
	return nil
}

// sendWhole sends a request in one message. The polls that follow it show whether the member replies.
func (c *Caller) sendWhole(now Instant, d *delivery) {
	p, request := d.peer, d.call.request
	c.Out = append(c.Out, Outgoing{To: p.Process, IsOrdered: true, Message: hearsayv1.AppMessage{
		Number: d.call.Number, Receiver: p.Nonce, Slot: d.slot, Serial: d.serial,
		Channel: d.call.Method, TimeoutMillis: d.call.millisLeft(now), Header: request.header, Payload: request.body,
	}})
	d.serial++
	d.isSent = true
	d.result.MayHaveRun = true
	d.wholeState = wholeInPipe
	// Count the bytes against the method's fair share of the link.
	c.noteTurn(d, request.size())
	c.schedulePoll(now, d)
	p.pipe.add(now, d, request.size())
	c.pipedBytes += request.size()
	if !p.isPiped {
		p.isPiped = true
		c.piped = append(c.piped, p)
	}
	c.trySendMark(now, p)
}

// trySendMark sends a mark if one is due, and reports whether it has sent one.
func (c *Caller) trySendMark(now Instant, p *peer) bool {
	mark := p.pipe.nextMark(now, c.cfg.ProbeInterval)
	if mark != 0 {
		m := hearsayv1.AppMessage{Receiver: p.Nonce, Mark: mark}
		c.Out = append(c.Out, Outgoing{To: p.Process, IsOrdered: true, Message: m})
	}
	return mark != 0
}

// stepPipes sends the marks that are due, recounts pipedBytes, and gives free room to the peers that have waited longest.
func (c *Caller) stepPipes(now Instant) {
	c.pipedBytes = 0
	var byteMillis int64
	c.piped = slices.DeleteFunc(c.piped, func(p *peer) bool {
		if c.trySendMark(now, p) {
			p.pipe.giveUpIfStuck(now, c.cfg.ProbeInterval, func(d *delivery) { c.requestPassed(now, d) })
			c.schedule(p)
		}
		if p.isResponsive() && p.pending > 0 { // dead members must not block the others
			c.pipedBytes += p.pipe.inFlight()
			byteMillis += int64(p.pipe.inFlight()) * p.pipe.presentDelay(now).Milliseconds()
		}
		// c.peers no longer has p if the member has restarted, or the peer was removed as idle.
		p.isPiped = !p.pipe.isEmpty() && c.peers[p.Key] == p
		return !p.isPiped
	})
	c.setPipedDelay(time.Duration(byteMillis/int64(max(c.pipedBytes, 1))) * time.Millisecond)
	for len(c.awaitingPipe) > 0 && c.pipedBytes < maxPipedBytes {
		p := pop(&c.awaitingPipe)
		p.isAwaitingPipe = false
		c.fillPipe(now, p)
		c.schedule(p)
	}
}

// setPipedDelay updates pipedDelay, and wakes the waiting peers that should now use fragments.
func (c *Caller) setPipedDelay(delay time.Duration) {
	if delay == c.pipedDelay {
		return
	}
	c.pipedDelay = delay
	for _, p := range c.awaitingPipe {
		if c.isBehindSlowPipes(p) {
			c.schedule(p)
		}
	}
}

// requestPassed is called when a request has passed its pipe. Unless the receiver has already confirmed the request, it brings
// forward the poll that will show whether the request is lost.
func (c *Caller) requestPassed(now Instant, d *delivery) {
	if !d.isOver() && d.wholeState == wholeInPipe {
		d.setWholeState(wholePassed)
		c.pause(now, d.exchanges[0], c.timeout(d.peer))
	}
}

// setWholeState changes wholeState, and remembers which polls were sent before the change.
func (d *delivery) setWholeState(next wholeState) {
	d.wholeState = next
	d.wholeStateSerial = d.serial
}

// tryHandleMissingWhole sees each reply first. It handles a reply that only says that a whole request has not arrived, and returns
// false for all other replies.
func (c *Caller) tryHandleMissingWhole(now Instant, d *delivery, m *hearsayv1.AppMessage) (isHandled bool) {
	switch {
	case m.Outcome != hearsayv1.CallOutcomeForgotten:
		if d.wholeState != wholeSettled {
			d.setWholeState(wholeSettled)
		}
		return false
	case d.wholeState == wholeInPipe:
		c.schedulePoll(now, d)
	case m.Serial < d.wholeStateSerial:
		// The reply is to an old poll, which may have overtaken the request. It proves nothing.
	case d.wholeState == wholePassed: // the request is lost
		c.Stats.Repeated++
		d.setWholeState(wholeSettled)
		c.enterPhase(d, sendingRest, 0, d.call.request.lastFragment(c.cfg.FragmentBytes)+1)
	default: // the receiver really has discarded the call
		return false
	}
	return true
}

// noteWholeResponse notes that a whole response has arrived, so that the receiver can free its copy. The receiver learns that
// from the next call in the same slot, or else from Caller.echo.
func (p *peer) noteWholeResponse(slot uint32) {
	if !slices.Contains(p.releasable, slot) {
		p.releasable = append(p.releasable, slot)
	}
}

// echo returns the mark that a receiver has sent behind its whole responses, and lets it free the responses that have arrived.
func (c *Caller) echo(from Process, mark uint64) {
	if p := c.peer(from); p != nil {
		for _, slot := range p.releasable {
			if p.slots.calls[slot] == nil {
				c.sendOver(p, slot, p.slots.numbers[slot])
			}
		}
		p.releasable = p.releasable[:0]
	}
	c.Out = append(c.Out, Outgoing{To: from, Message: hearsayv1.AppMessage{Receiver: from.Nonce, Echo: mark}})
}
