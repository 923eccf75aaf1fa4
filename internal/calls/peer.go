package calls

import (
	"slices"
	"time"
)

// peer is the caller's state for one receiver.
type peer struct {
	Process
	// slots holds the started deliveries by slot index. Free slots are nil.
	slots []*delivery
	// The send queues are retransmits, transfers (calls with fragments left) and waiting (calls without a slot).
	// Finished entries are removed lazily. pending counts the unfinished calls, and inFlight the unacknowledged
	// messages. isScheduled is true while the peer is in Caller.sendQueue.
	retransmits             []*exchange
	transfers, waiting      []*delivery
	pending, inFlight       int
	isScheduled, isCallNext bool
	isUnsupported           bool

	progress ackProgress
	// timeouts counts the timeouts since the last reply. timeoutOrder is window.sent at the latest one, so that
	// messages that were in flight together count as one timeout.
	timeouts     int
	timeoutOrder uint64
	// silentSince is the time of the first transmission after the last reply, or never.
	silentSince, usedAt Instant
	// latestRTT is the last round-trip time, and minRTT estimates it without queueing delay. Both start at the mean of
	// all members. The first sample that is lower or taken under low load replaces that guess, and sets hasMinRTT.
	latestRTT, minRTT time.Duration
	hasMinRTT         bool
}

// deliveries iterates over the unfinished deliveries of a peer.
func (p *peer) deliveries(yield func(*delivery) bool) {
	for _, list := range [...][]*delivery{p.slots, p.waiting} {
		for _, d := range list {
			if d != nil && !d.isOver() && !yield(d) {
				return
			}
		}
	}
}

// nextRequestBytes returns the request size of the first waiting call, or 0.
func (p *peer) nextRequestBytes() int {
	if len(p.waiting) == 0 {
		return 0
	}
	return len(p.waiting[0].call.request)
}

// next returns the exchange to send, or nil. Retransmissions come first, except after a timeout: then new calls do,
// because the path may drop only the retransmitted messages, such as large ones. New single-fragment calls alternate
// with the fragments of transfers in progress. Larger new calls wait until all those fragments have been sent.
func (p *peer) next(now Instant, fragmentBytes int) *exchange {
	for len(p.waiting) > 0 && p.waiting[0].isOver() {
		pop(&p.waiting)
	}
	if p.timeouts > 0 {
		if x := p.nextCall(now); x != nil {
			return x
		}
	}
	for len(p.retransmits) > 0 {
		if x := pop(&p.retransmits); x.state == queued {
			return x
		}
	}
	if p.isCallNext = !p.isCallNext; p.isCallNext && p.nextRequestBytes() <= fragmentBytes {
		if x := p.nextCall(now); x != nil {
			return x
		}
	}
	for len(p.transfers) > 0 { // round-robin, because the receiver discards idle calls
		if d := pop(&p.transfers); d.next < d.end {
			if d.next++; d.next < d.end {
				p.transfers = append(p.transfers, d)
			}
			return d.startExchange(d.next - 1)
		}
	}
	return p.nextCall(now)
}

// nextCall assigns a slot to the first waiting delivery, and returns its first exchange. It returns nil if no
// delivery is waiting or no slot is free.
func (p *peer) nextCall(now Instant) *exchange {
	if len(p.waiting) == 0 {
		return nil
	}
	free := slices.Index(p.slots, nil)
	if free < 0 {
		if free = len(p.slots); free == maxSlots {
			return nil
		}
		p.slots = append(p.slots, nil)
	}
	d := pop(&p.waiting) // FIFO, so that the call numbers in each slot increase
	d.slot, d.hasSlot, d.startedAt, p.slots[free] = uint32(free), true, now, d
	return d.startExchange(0)
}
