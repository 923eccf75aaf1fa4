package calls

import (
	"slices"
	"time"
)

// peer is what a caller knows of a receiver.
type peer struct {
	Process
	// slots has the deliveries that have begun, and nil in free places.
	slots []*delivery
	// The peer gets exchanges that are due again, further pieces, and new calls. All three queues can have
	// elements that are over.
	repeats             []*exchange
	transfers, waiting  []*delivery
	open, flying        int
	hasTurn, isCallNext bool
	isUnsupported       bool

	progress progress
	// timeouts counts those in a row, of which the last was noticed after the send timedOutAt.
	timeouts   int
	timedOutAt uint64
	// silentSince is the time of the first send after the last answer, or never.
	silentSince, usedAt Instant
	// latest is the last round-trip time, and fastest the shortest one without a queue of this caller. At first,
	// both are the usual one.
	latest, fastest time.Duration
	hasFastest      bool
}

// deliveries iterates over the open deliveries of a peer.
func (p *peer) deliveries(yield func(*delivery) bool) {
	for _, list := range [...][]*delivery{p.slots, p.waiting} {
		for _, d := range list {
			if d != nil && !d.isOver() && !yield(d) {
				return
			}
		}
	}
}

// nextBytes returns the size of the next new request.
func (p *peer) nextBytes() int {
	if len(p.waiting) == 0 {
		return 0
	}
	return len(p.waiting[0].call.request)
}

// next returns the exchange to send, or nil. Repetitions come first, unless the peer is silent: then they may be what
// it does not answer. Small new calls alternate with the pieces of large ones. Large new calls wait for these.
func (p *peer) next(now Instant, pieceBytes int) *exchange {
	for len(p.waiting) > 0 && p.waiting[0].isOver() {
		pop(&p.waiting)
	}
	if p.timeouts > 0 {
		if x := p.nextCall(now); x != nil {
			return x
		}
	}
	for len(p.repeats) > 0 {
		if x := pop(&p.repeats); x.state == due {
			return x
		}
	}
	if p.isCallNext = !p.isCallNext; p.isCallNext && p.nextBytes() <= pieceBytes {
		if x := p.nextCall(now); x != nil {
			return x
		}
	}
	for len(p.transfers) > 0 { // in turn, because the receiver removes a call for which nobody asks
		if d := pop(&p.transfers); d.next < d.end {
			if d.next++; d.next < d.end {
				p.transfers = append(p.transfers, d)
			}
			return d.begin(d.next - 1)
		}
	}
	return p.nextCall(now)
}

// nextCall puts the first waiting delivery into a slot, and returns its first exchange. It returns nil without one
// of the two.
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
	d := pop(&p.waiting) // in the order of their numbers, so that those in a slot rise
	d.slot, d.hasSlot, d.begunAt, p.slots[free] = uint32(free), true, now, d
	return d.begin(0)
}
