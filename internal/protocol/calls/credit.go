package calls

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file saves the round trip in which a caller fetches a large response. If it expects one, it gives credit with the
// request for as many fragments as it could now ask for at once. The receiver sends a response that fits unasked.

// creditBytes is the size of the field. Overhead has room for it in a response, but not in a request.
const creditBytes = 4

// creditPausePeriods is for how many probe intervals a caller gives no credit after it has lost a part of a large response. The
// queue of its link may be too short for bursts.
const creditPausePeriods = 30

// creditFor returns the number of response fragments after the first that may answer an exchange. Credit takes only the room that
// the windows have left. It holds up no other message, because the handler can be slow, or its response small.
func (c *Caller) creditFor(now Instant, x *exchange) uint32 {
	d, p, l := x.delivery, x.delivery.peer, x.delivery.lane
	isWaiting := len(l.transfers) > 0 || p.path.sendAt > now.Add(pacingSlack)
	if l.wantedCredit == 0 || l.isUrgent || isWaiting || x.attempts > 0 || p.timeouts > 0 || now < c.window.creditAt {
		return 0
	}
	var request charge // it has arrived when the response begins
	for _, own := range d.exchanges {
		request.path += own.charge.path
		request.shared += own.charge.shared
	}
	onPath := min(p.path.window()-p.path.inFlight+request.path, p.path.burst(c.window.size)) - p.path.credit
	shared := min(c.window.size-c.window.inFlight+request.shared, maxQueued*c.segment) - c.window.credit
	return min(l.wantedCredit, uint32(max(min(onPath, shared)/c.segment-1, 0)))
}

// pauseCredit handles the loss of an exchange.
func (c *Caller) pauseCredit(now Instant, x *exchange) {
	if x.isInWindow && (x.credit > 0 || x.delivery.phase == fetchingRest) {
		c.window.creditAt = now.Add(creditPausePeriods * c.cfg.Period)
	}
}

// burst returns the bytes that pace lets pass at once. shared is the window of all members.
func (p *path) burst(shared int) int {
	unpaced := time.Duration(p.window()) * pacingSlack / max(p.delay.baseRTT, pacingSlack)
	return max(int(unpaced), initialPeerWindow*p.segment, p.runLength(shared)*p.segment)
}

// awaitCredited begins to fetch a response whose fragments are already on their way. They get the exchanges that
// would have asked for them, so their loss and delay have the usual effects.
func (c *Caller) awaitCredited(now Instant, d *delivery, m *hearsayv1.AppMessage) {
	p, last := &d.peer.path, m.LastPiece
	c.enterPhase(d, fetchingRest, 0, 0)
	roundTrip := max(p.latestRTT-ackDelay, p.minRTT) // without the time of the handler
	asked := transmission{serial: m.Serial, at: now.Add(-roundTrip)}
	for next := uint32(0); next <= last; {
		x := d.startExchange(runFrom(next, min(p.runLength(c.window.size), int(last+1-next))))
		next += uint32(x.fragments.len())
		x.isRun, x.isCredited = true, true
		c.await(now, x, asked, 0)
	}
	c.arrived(now, d, runFrom(m.Piece, 1), m.Serial)
}

// replyOnCredit sends all of a new response if the credit covers it, and otherwise its first fragment. Credit soon
// expires, because the caller gives the room to others once its request is acknowledged.
func (r *Receiver) replyOnCredit(now Instant, s *slot) {
	last := s.response.lastFragment(r.cfg.PieceBytes)
	if last > s.credit || now >= s.creditUntil || len(r.Out) >= maxReplies {
		last = 0
	}
	for index := range last + 1 {
		r.reply(now, s, index)
		out := &r.Out[len(r.Out)-1]
		out.Message.Credit = last
		out.IsBulk = index > 0 && last > 1 // the first must not wait for a run, because it shows that the request has arrived
	}
}
