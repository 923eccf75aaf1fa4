package calls

import (
	"cmp"
	"slices"
	"time"
)

// lane has the calls of one method to one member, so that a method that is overloaded, or whose handlers hang, blocks no other.
type lane struct {
	method   uint32
	isUrgent bool
	// small and large have the calls without a slot, by whether their request fits a fragment. transfers has those with
	// fragments left, sorted by their turn. Finished entries are removed lazily.
	small, large, transfers []*delivery
	retransmits             []*exchange
	// pending counts the unfinished calls, started those with a slot, and deferred those that a busy receiver has not taken yet.
	pending, started, deferred int
	// unaccepted counts the started calls without isAccepted. fetchFragments is the usual number of fragments after the first of a response.
	unaccepted, fetchFragments int
	// wantedCredit covers the recent responses, with a margin.
	wantedCredit uint32
	// pushTime is the time that the whole responses under way take up the link, as the receiver says. usualPushTime is that of one.
	pushTime, usualPushTime time.Duration
	// served is the virtual time of the lane's next turn, in bytes. lead is by how many bytes small calls are ahead of transfers.
	served, lead int64
	// transferred counts the fragments of all runs.
	transferred uint64
	// inFlight is the cost of the exchanges in flight, and replyBytes the usual size of the first fragment of a response.
	inFlight, replyBytes int
	load                 load
	// beginAt is the time for the next call under overload.
	beginAt, usedAt Instant
}

func (l *lane) hasWork() bool {
	return len(l.small)+len(l.large)+len(l.transfers)+len(l.retransmits) > 0
}

// backlog returns the number of calls that wait for others.
func (l *lane) backlog() int { return l.pending - l.started + l.deferred + max(len(l.transfers)-1, 0) }

// slotLimit returns how many calls may have a slot: those that the receiver runs at once, and those that are on the wire meanwhile.
func (l *lane) slotLimit(p *peer) int {
	if p.slots.limit <= slotsOfVersion2 || l.load.latency == 0 {
		return MaxRunning
	}
	onWire := max(p.path.minRTT-ackDelay/2, 0) // a round trip can include a part of a handler's time
	atReceiver := max(l.load.latency-onWire, time.Millisecond)
	return int(min(MaxRunning+MaxRunning*onWire/atReceiver, time.Duration(p.slots.limit/2)))
}

// isFetchingTooMuch reports whether the responses to earlier calls will take a quarter of a call's timeout. It then waits unsent,
// because it can still be refused, and its first fragment would only slow them down.
func (l *lane) isFetchingTooMuch(d *delivery) bool {
	p := &d.peer.path
	if d.call.deadline == never || l.replyBytes < p.segment/3 {
		return false
	}
	if l.pushTime+time.Duration(l.unaccepted)*l.usualPushTime > d.call.timeout()/4 {
		return true
	}
	if l.fetchFragments == 0 {
		return false
	}
	fragments := l.unaccepted * l.fetchFragments
	for _, other := range l.transfers {
		fragments += int(other.end - other.next)
	}
	return time.Duration(fragments)*p.latestRTT/time.Duration(p.window()/p.segment) > d.call.timeout()/4
}

// spread reports whether a call may begin now, and if so notes that. In an overloaded lane each answer begins the next call, so a
// wave would never end, and would leave the handlers of a far receiver idle in between. The replies to the started calls ask again.
func (l *lane) spread(now Instant, p *peer) bool {
	if now >= l.load.until || l.started < MaxRunning/2 {
		return true
	}
	if now < l.beginAt {
		return false
	}
	l.beginAt = max(l.beginAt, now.Add(-l.load.latency/32)).Add(l.load.latency / time.Duration(l.slotLimit(p)))
	return true
}

// removeFinished removes the finished entries from the queues.
func (l *lane) removeFinished() {
	l.retransmits = slices.DeleteFunc(l.retransmits, func(x *exchange) bool { return x.state == closed })
	l.small = slices.DeleteFunc(l.small, (*delivery).isOver)
	l.large = slices.DeleteFunc(l.large, (*delivery).isOver)
}

// head returns the oldest unfinished call of a queue, or nil.
func head(queue *[]*delivery) *delivery {
	for len(*queue) > 0 {
		if d := (*queue)[0]; !d.isOver() {
			return d
		}
		pop(queue)
	}
	return nil
}

// nextRetransmit returns the first queued exchange that may be sent. It splits a run that is too long by now.
func (l *lane) nextRetransmit(allowed allowance) *exchange {
	for len(l.retransmits) > 0 && l.retransmits[0].state != queued {
		pop(&l.retransmits)
	}
	at := slices.IndexFunc(l.retransmits, func(x *exchange) bool {
		return x.state == queued && (allowed.run > 0 && x.delivery.isTransfer() || allowed.single && !x.delivery.isTransfer())
	})
	if at < 0 {
		return nil
	}
	x := l.retransmits[at]
	if head, tail := x.fragments.split(max(allowed.run, 1)); tail.bits != 0 {
		x.fragments, l.retransmits[at] = head, x.delivery.startExchange(tail)
	} else {
		l.retransmits = slices.Delete(l.retransmits, at, at+1)
	}
	return x
}

// addTransfer queues the fragments of a call. Transfers finish one after the other, because under load they would all be late if
// they shared the link. A short one passes long ones that began shortly before it.
func (l *lane) addTransfer(d *delivery) {
	d.turn = l.transferred + uint64(d.end-d.next)
	at, _ := slices.BinarySearchFunc(l.transfers, d.turn+1, func(other *delivery, turn uint64) int { return cmp.Compare(other.turn, turn) })
	l.transfers = slices.Insert(l.transfers, at, d)
}

func (l *lane) removeTransfer(d *delivery) {
	l.transfers = slices.DeleteFunc(l.transfers, func(other *delivery) bool { return other == d })
}

func (l *lane) isSendingRequest() bool {
	return slices.ContainsFunc(l.transfers, func(d *delivery) bool { return d.phase == sendingRest })
}

// nextRun returns the next run of a transfer, or nil. One that has been idle since a time gets a fragment out of turn, because the
// receiver discards idle calls.
func (l *lane) nextRun(length int, idleSince Instant) *exchange {
	if len(l.transfers) == 0 {
		return nil
	}
	d := l.transfers[0]
	if at := slices.IndexFunc(l.transfers, func(d *delivery) bool { return d.sentAt <= idleSince }); at > 0 {
		d = slices.MinFunc(l.transfers[at:], func(a, b *delivery) int { return cmp.Compare(a.sentAt, b.sentAt) })
		length = 1
	}
	fragments := runFrom(d.next, min(length, int(d.end-d.next)))
	l.transferred += uint64(fragments.len())
	d.next += uint32(fragments.len())
	if d.next == d.end {
		l.removeTransfer(d)
	}
	return d.startExchange(fragments)
}
