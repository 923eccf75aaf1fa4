package calls

// charge is what an exchange in flight takes of each limit, in bytes.
type charge struct {
	// path is for the member's window. small and queued are for peer.smallInFlight and peer.queued.
	path, small, queued int
	// shared and sharedQueued are for the window of all members.
	shared, sharedQueued int
	// credit is for path.credit and window.credit.
	credit int
}

// chargeOf returns the charge of a transmission with a payload. A small call costs as much as its larger direction.
func (c *Caller) chargeOf(x *exchange, payloadBytes int) (ch charge) {
	d, p := x.delivery, x.delivery.peer
	ch.path = x.fragments.len() * c.segment
	if !d.isTransfer() {
		ch.path = max(payloadBytes, d.lane.replyBytes) + datagramOverhead
		ch.small = ch.path
	}
	ch.credit = int(x.credit) * c.segment
	if !x.isRun {
		ch.queued = p.path.localShare(ch.path)
	}
	switch {
	case !x.isInWindow:
	case x.isRun || p.path.inFlight == 0: // messages to different members share no datagram
		ch.shared, ch.sharedQueued = max(ch.path, c.segment), c.segment
	default:
		ch.shared, ch.sharedQueued = ch.path, ch.queued
	}
	return ch
}

// without returns the charge after some bytes have arrived.
func (ch charge) without(bytes int) charge {
	ch.path, ch.shared = max(ch.path-bytes, 0), max(ch.shared-bytes, 0)
	return ch
}

// setCharge replaces the charge of an exchange.
func (c *Caller) setCharge(x *exchange, next charge) {
	p, old := x.delivery.peer, x.charge
	x.charge = next
	x.delivery.lane.inFlight += next.path - old.path
	p.path.inFlight += next.path - old.path
	p.smallInFlight += next.small - old.small
	p.queued += next.queued - old.queued
	p.path.credit += next.credit - old.credit
	c.window.credit += next.credit - old.credit
	c.window.inFlight += next.shared - old.shared
	c.window.queued += next.sharedQueued - old.sharedQueued
}
