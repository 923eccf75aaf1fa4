package calls

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file has the caller's part in whole messages. A request travels whole at most once, and in fragments if that fails.

// maxPipedBytes limits the requests in the pipes to all members that reply. The transport has a copy of each.
const maxPipedBytes = 2 * maxPipeWindow

// passage is what a caller knows about a whole request.
type passage uint8

const (
	settled passage = iota // the receiver has replied to the request, or it is not whole
	inPipe                 // polls overtake it
	passed                 // the next poll shows whether it has arrived
)

// sendsWhole reports whether the large requests of a lane now travel whole. They do not if they are urgent, because they would wait
// behind others, or if a busy receiver would drop them. A silent member gets fragments, whose timeouts lead to greetings,
// unless the lane has a call that polls.
func (c *Caller) sendsWhole(now Instant, p *peer, l *lane) bool {
	return c.cfg.IsReliable != nil && !l.isUrgent && l.deferred == 0 && now >= p.pipe.stuckUntil &&
		(l.started > 0 || p.timeouts == 0 && min(p.pipe.silence(now), now.Sub(p.progress.at)) < c.cfg.Period) &&
		c.cfg.IsReliable(p.Process) && c.cfg.Reach(p.Process) == Reachable
}

// fillPipe sends the whole requests to a peer for which there is room.
func (c *Caller) fillPipe(now Instant, p *peer) {
	for p.timeouts == 0 && p.pipe.hasRoom() {
		if c.pipedBytes >= maxPipedBytes {
			if !p.isHeld {
				p.isHeld, c.held = true, append(c.held, p)
			}
			return
		}
		switch d := c.nextWhole(now, p); {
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
	d.isSent, d.result.MayHaveRun, d.passage = true, true, inPipe
	c.noteTurn(d, request.size())
	c.schedulePoll(now, d)
	p.pipe.add(now, d, request.size())
	c.pipedBytes += request.size()
	if !p.isPiped {
		p.isPiped, c.piped = true, append(c.piped, p)
	}
	c.sendMark(now, p)
}

// sendMark sends a mark if one is due, and reports that.
func (c *Caller) sendMark(now Instant, p *peer) bool {
	mark := p.pipe.nextMark(now, c.cfg.Period)
	if mark != 0 {
		c.Out = append(c.Out, Outgoing{To: p.Process, IsOrdered: true, Message: hearsayv1.AppMessage{Receiver: p.Nonce, Mark: mark}})
	}
	return mark != 0
}

// stepPipes sends the marks that are due, and gives free room to the members that have waited longest.
func (c *Caller) stepPipes(now Instant) {
	c.pipedBytes = 0
	c.piped = slices.DeleteFunc(c.piped, func(p *peer) bool {
		if c.sendMark(now, p) {
			p.pipe.giveUpIfStuck(now, c.cfg.Period, func(d *delivery) { c.requestPassed(now, d) })
			c.schedule(p)
		}
		if p.timeouts == 0 && p.pending > 0 { // dead members must not block the others
			c.pipedBytes += p.pipe.inFlight()
		}
		p.isPiped = !p.pipe.isEmpty() && c.peers[p.Key] == p
		return !p.isPiped
	})
	for len(c.held) > 0 && c.pipedBytes < maxPipedBytes {
		p := pop(&c.held)
		p.isHeld = false
		c.fillPipe(now, p)
		c.schedule(p)
	}
}

// requestPassed polls soon for a request that has left its pipe, unless the receiver has replied to it.
func (c *Caller) requestPassed(now Instant, d *delivery) {
	if !d.isOver() && d.passage == inPipe {
		d.setPassage(passed)
		c.pause(now, d.exchanges[0], c.timeout(d.peer))
	}
}

func (d *delivery) setPassage(next passage) { d.passage, d.passageSerial = next, d.serial }

// missesWhole handles a reply if it only says that a whole request has not arrived, and reports whether it does.
func (c *Caller) missesWhole(now Instant, d *delivery, m *hearsayv1.AppMessage) bool {
	switch {
	case m.Outcome != hearsayv1.CallOutcomeForgotten:
		if d.passage != settled {
			d.setPassage(settled)
		}
		return false
	case d.passage == inPipe:
		c.schedulePoll(now, d)
	case m.Serial < d.passageSerial: // the reply to a poll that has overtaken it
	case d.passage == passed:
		c.Stats.Repeated++
		d.setPassage(settled)
		c.enterPhase(d, sendingRest, 0, d.call.request.lastFragment(c.cfg.PieceBytes)+1)
	default:
		return false
	}
	return true
}

// noteWholeResponse notes that the receiver can release a response. The next call in its slot tells it, or else the next echo.
func (p *peer) noteWholeResponse(slot uint32) {
	if !slices.Contains(p.releasable, slot) {
		p.releasable = append(p.releasable, slot)
	}
}

// echo answers the mark of a receiver.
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
