package calls

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// Normally a receiver sends only the first fragment of a response, and the caller fetches the rest. This file saves that round
// trip. A caller that expects a large response adds credit to its request: the number of further fragments for which its
// congestion windows have room. If the credit covers the response, the receiver sends all of it without being asked.
//
// In a message, Piece is the index of a fragment, and LastPiece the index of the last fragment. doc.go defines the other terms.

// creditBytes is the encoded size of AppMessage.Credit. The constant Overhead covers that field in a response, but not in a
// request, so a request carries credit only if its last fragment leaves this many bytes free.
const creditBytes = 4

// minCredit is what a method wants once a response had several fragments. The sizes of small responses often vary by more than
// the usual margin.
const minCredit = 4

// creditPauseIntervals is for how many probe intervals a caller gives no credit after it has lost a part of a large response.
// The queue of its link may be too short for bursts.
const creditPauseIntervals = 30

// creditFor returns the credit to send with the last fragment of a request. Credit takes only the room that the windows have
// left. It does not count as in flight, and so delays no other message: the handler may be slow, or its response small.
func (c *Caller) creditFor(now Instant, x *exchange) uint32 {
	d, p, l := x.delivery, x.delivery.peer, x.delivery.lane
	if l.wantedCredit == 0 || l.isUrgent {
		return 0
	}
	areOthersWaiting := len(l.transfers) > 0 || p.path.mustWait(now)
	hasRecentLoss := x.attempts > 0 || !p.isResponsive() || now < p.shared.creditAt
	if areOthersWaiting || hasRecentLoss {
		return 0
	}
	// The request will have arrived when the response begins, so the room that it takes now counts as free.
	var request charge
	for _, own := range d.exchanges {
		request.path += own.charge.path
		request.shared += own.charge.shared
	}
	pathRoom := min(p.path.window()-p.path.inFlight+request.path, p.path.burst(p.shared.size)) - p.path.credit
	sharedRoom := min(p.shared.size-p.shared.used()+request.shared, maxQueued*c.fragmentCost) - p.shared.credit
	fragments := min(pathRoom, sharedRoom) / c.fragmentCost
	return min(l.wantedCredit, uint32(max(fragments-1, 0))) // the first fragment needs no credit
}

// noteOverdueResponse is called for each exchange that has timed out. It notes if a large response may have been the cause.
func (x *exchange) noteOverdueResponse() {
	expectedLargeResponse := x.credit > 0 || x.delivery.phase == fetchingRest
	// A loss at a member that was already unresponsive says nothing about bursts.
	if x.usesSharedWindow && expectedLargeResponse && !x.isResponseOverdue {
		x.isResponseOverdue, x.overdueSerial = true, x.last.serial
	}
}

// pauseCreditIfLost is called when the transmission with a serial has completed an exchange. It stops all credit for a while if an
// overdue response has come only after a retransmission. One that was merely late, as on a busy host, says nothing about the link.
func (c *Caller) pauseCreditIfLost(now Instant, x *exchange, serial uint32) {
	if x.isResponseOverdue && serial > x.overdueSerial {
		x.delivery.peer.shared.creditAt = now.Add(creditPauseIntervals * c.cfg.ProbeInterval)
	}
	x.isResponseOverdue = false
}

// burst returns how many bytes pacing (path.pace) lets pass at once. It limits credit, because a receiver does not pace. shared
// is the size in bytes of the member's shared window.
func (p *path) burst(shared int) int {
	unpaced := time.Duration(p.window()) * pacingSlack / max(p.delay.baseRTT, pacingSlack)
	return max(int(unpaced), initialPeerWindow*p.fragmentCost, p.runLength(shared)*p.fragmentCost)
}

// awaitCredited handles m, the first fragment to arrive of a response that is sent on credit. It creates the exchanges that
// would have asked for the fragments, as if they had been sent one round trip ago. So a lost fragment is fetched again, and loss
// and delay reduce the windows as usual.
func (c *Caller) awaitCredited(now Instant, d *delivery, m *hearsayv1.AppMessage) {
	p, last := &d.peer.path, m.LastPiece
	c.enterPhase(d, fetchingRest, 0, 0)
	roundTrip := max(p.latestRTT-ackDelay, p.minRTT) // without the time of the handler
	asked := transmission{serial: m.Serial, at: now.Add(-roundTrip)}
	for next := uint32(0); next <= last; {
		x := d.startExchange(runFrom(next, min(p.runLength(d.peer.shared.size), int(last+1-next))))
		next += uint32(x.fragments.len())
		x.isRun = true
		x.isCredited = true
		c.markInFlight(now, x, asked, 0)
	}
	c.fragmentsArrived(now, d, runFrom(m.Piece, 1), m.Serial)
}

// replyOnCredit sends all of a new response if the credit covers it, and otherwise its first fragment. Credit soon
// expires, because the caller uses the room in its windows for other calls once the request is acknowledged.
func (r *Receiver) replyOnCredit(now Instant, s *slot) {
	last := s.response.lastFragment(r.cfg.FragmentBytes)
	if last > s.credit || now >= s.creditUntil || len(r.Out) >= maxReplies {
		last = 0
	}
	for index := range last + 1 {
		r.reply(now, s, index)
		out := &r.Out[len(r.Out)-1]
		out.Message.Credit = last
		// The first fragment also acknowledges the request, so it must not wait on a stream with the bulk.
		out.IsBulk = index > 0 && last > 1
	}
}
