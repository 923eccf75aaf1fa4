package calls

// charge is what an exchange (a message that awaits its reply) adds to each counter of congestion control while it is in flight.
// The exchange remembers its charge, so that exactly the same amounts are subtracted when it is answered or lost.
//
// There are two congestion windows: one for each member (congestion_path.go), and one that the members of a tier share
// (congestion_shared.go). Further limits keep room for probes in the local queues of the transports. All fields are in bytes.
type charge struct {
	// path counts against the member's window, in path.inFlight and lane.inFlight.
	path int
	// small equals path for a small request or a poll, and is otherwise 0. It counts in peer.smallInFlight.
	small int
	// local is the part of a single message that may still be in local queues. It counts in peer.localBytes.
	local int
	// shared counts against the shared window, in sharedWindow.inFlight.
	shared int
	// sharedLocal counts against the limit of local queues for all members, in sharedWindow.localBytes.
	sharedLocal int
	// credit is the size of the response fragments that the receiver may send unasked. It counts in path.credit and
	// sharedWindow.credit.
	credit int
}

// chargeOf returns the charge for transmitting an exchange with a payload. A small call costs as much as its request or its
// expected response, whichever is larger.
func (c *Caller) chargeOf(x *exchange, payloadBytes int) (ch charge) {
	d, p := x.delivery, x.delivery.peer
	ch.path = x.fragments.len() * c.fragmentCost
	if !d.isTransfer() {
		ch.path = max(payloadBytes, d.lane.replyBytes) + datagramOverhead
		ch.small = ch.path
	}
	ch.credit = int(x.credit) * c.fragmentCost
	if !x.isRun {
		ch.local = p.path.localShare(ch.path)
	}
	switch {
	case !x.usesSharedWindow:
		// The member is unresponsive, and must not take room from other members.
	case x.isRun || p.path.inFlight == 0:
		// A run of fragments, or the only message to its member, shares no datagram. So it costs at least a full fragment.
		ch.shared = max(ch.path, c.fragmentCost)
		ch.sharedLocal = c.fragmentCost
	default:
		ch.shared = ch.path
		ch.sharedLocal = ch.local
	}
	return ch
}

// without returns the charge after some bytes have arrived.
func (ch charge) without(bytes int) charge {
	ch.path = max(ch.path-bytes, 0)
	ch.shared = max(ch.shared-bytes, 0)
	return ch
}

// setCharge replaces the charge of an exchange, and adjusts each counter by the difference.
func (c *Caller) setCharge(x *exchange, next charge) {
	p, old := x.delivery.peer, x.charge
	x.charge = next
	x.delivery.lane.inFlight += next.path - old.path
	p.path.inFlight += next.path - old.path
	p.smallInFlight += next.small - old.small
	p.localBytes += next.local - old.local
	p.path.credit += next.credit - old.credit
	p.shared.replaceCharge(old, next)
}

// replaceCharge adjusts the window's counters by the difference of two charges.
func (w *sharedWindow) replaceCharge(old, next charge) {
	w.credit += next.credit - old.credit
	w.inFlight += next.shared - old.shared
	w.localBytes += next.sharedLocal - old.sharedLocal
}
