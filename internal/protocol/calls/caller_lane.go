package calls

import (
	"cmp"
	"slices"
	"time"
)

// lane queues the calls of one method to one member. Each method has its own lane, so that a method that is overloaded, or whose
// handlers hang, blocks no other method. Caller.admit fills the lanes, and caller_schedule.go lets them take turns.
//
// A call waits in small or large until it starts, which means that it gets a slot at the receiver (caller_slots.go). A transfer
// is a started call that sends or fetches many fragments, in sets called runs. Finished entries stay in small, large and
// retransmits until they reach the front, or removeFinished runs.
type lane struct {
	method uint32
	// isUrgent is set for CallerConfig.UrgentMethods.
	isUrgent bool
	// small has the waiting calls whose request fits one fragment, the oldest first.
	small []*delivery
	// large has the other waiting calls, the oldest first.
	large []*delivery
	// transfers has the started calls with fragments that were not yet sent or asked for, sorted by delivery.finishTag.
	transfers []*delivery
	// retransmits has the exchanges that wait to be sent again, or whose pause is over.
	retransmits []*exchange

	// pending counts the unfinished calls, waiting or started.
	pending int
	// started counts the pending calls that have a slot.
	started int
	// unaccepted counts the started calls that the receiver is not yet known to have stored.
	unaccepted int
	// deferred counts the unaccepted calls to which the receiver has replied that it is busy.
	deferred int
	// inFlight is the lane's part of path.inFlight, in bytes.
	inFlight int

	// replyBytes is the moving average of the size of a response's first fragment.
	replyBytes int
	// fetchFragments is the moving average of the number of further fragments in a response.
	fetchFragments int
	// wantedCredit is how many further fragments the receiver should be allowed to send unasked (congestion_credit.go). It
	// covers the recent responses with a margin of 50%. It is 0 until one had several fragments.
	wantedCredit uint32
	// pushTime is the receiver's estimate of how long the link will be busy with the responses that it is now pushing
	// unfragmented (whole_response.go).
	pushTime time.Duration
	// usualPushTime is the moving average of that estimate for a single response.
	usualPushTime time.Duration

	// virtualTime orders the lanes of a member for fair queueing: the lowest sends next. It advances by the bytes sent.
	virtualTime int64
	// smallCallLeadBytes is how many more bytes small calls have lately sent than transfers. Above 0, transfers go first.
	smallCallLeadBytes int64
	// transferred counts all fragments that nextRun has handed out.
	transferred uint64

	// load detects that calls come faster than they are answered.
	load load
	// beginAt is the earliest time at which the next call may start under overload. tryClaimStart sets it.
	beginAt Instant
	// usedAt is when the latest call was admitted. An idle lane is removed.
	usedAt Instant
}

func (l *lane) hasWork() bool {
	return len(l.small)+len(l.large)+len(l.transfers)+len(l.retransmits) > 0
}

// backlog returns the number of calls that wait for other calls: for a slot, for a busy receiver, or behind the first transfer.
func (l *lane) backlog() int { return l.pending - l.started + l.deferred + max(len(l.transfers)-1, 0) }

// slotLimit returns how many calls of the lane may have a slot. The receiver runs MaxRunning calls at once. To keep a distant
// receiver busy, the limit adds the calls that are on the wire meanwhile.
func (l *lane) slotLimit(p *peer) int {
	if l.load.latency == 0 { // no call has been measured yet
		return MaxRunning
	}
	// A receiver holds back its reply for up to ackDelay while the handler runs.
	onWire := max(p.path.minRTT-ackDelay/2, 0) // a round trip can include a part of a handler's time
	atReceiver := max(l.load.latency-onWire, time.Millisecond)
	return int(min(MaxRunning+MaxRunning*onWire/atReceiver, time.Duration(p.slots.limit/2)))
}

// isFetchingTooMuch reports whether the responses to earlier calls will occupy the link for a quarter of the timeout of d. If
// so, d should not start yet: an unsent call can still be refused safely, and its response would only slow down the others.
func (l *lane) isFetchingTooMuch(d *delivery) bool {
	p := &d.peer.path
	if d.call.deadline == never || l.replyBytes < p.fragmentCost/3 { // small responses hardly occupy the link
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
	fetchTime := time.Duration(fragments) * p.latestRTT / time.Duration(p.window()/p.fragmentCost) // one window per round trip
	return fetchTime > d.call.timeout()/4
}

// tryClaimStart reports whether a call may start now, and if so moves beginAt on.
//
// It spaces out the starts in an overloaded lane. There each response starts the next call, so calls that once started in a
// burst would do so for ever, and a distant receiver would be idle between the bursts. No timer waits for beginAt: many calls
// are open, and each reply makes the scheduler try again.
func (l *lane) tryClaimStart(now Instant, p *peer) bool {
	if now >= l.load.overloadedUntil || l.started < MaxRunning/2 {
		return true
	}
	if now < l.beginAt {
		return false
	}
	// A lane that has fallen behind its schedule may catch up by a small part of the latency.
	l.beginAt = max(l.beginAt, now.Add(-l.load.latency/32)).Add(l.load.latency / time.Duration(l.slotLimit(p)))
	return true
}

// removeFinished removes the finished entries from the queues.
func (l *lane) removeFinished() {
	l.retransmits = slices.DeleteFunc(l.retransmits, func(x *exchange) bool { return x.state == closed })
	l.small = slices.DeleteFunc(l.small, (*delivery).isOver)
	l.large = slices.DeleteFunc(l.large, (*delivery).isOver)
}

// head removes the finished calls from the front of a queue, and returns the oldest unfinished call, or nil.
func head(queue *[]*delivery) *delivery {
	for len(*queue) > 0 {
		if d := (*queue)[0]; !d.isOver() {
			return d
		}
		pop(queue)
	}
	return nil
}

// nextRetransmit removes and returns the first exchange of retransmits that may be sent, or nil. If the exchange has more
// fragments than are allowed by now, the excess stays queued as a new exchange.
func (l *lane) nextRetransmit(allowed allowance) *exchange {
	for len(l.retransmits) > 0 && l.retransmits[0].state != queued {
		pop(&l.retransmits)
	}
	at := slices.IndexFunc(l.retransmits, func(x *exchange) bool { return x.state == queued && allowed.permits(x.delivery) })
	if at < 0 {
		return nil
	}
	x := l.retransmits[at]
	fitting, excess := x.fragments.cut(max(allowed.maxFragments, 1))
	if excess.bits != 0 {
		x.fragments = fitting
		l.retransmits[at] = x.delivery.startExchange(excess)
	} else {
		l.retransmits = slices.Delete(l.retransmits, at, at+1)
	}
	return x
}

// addTransfer queues the fragments of a call. Transfers finish one after the other, because under load they would all be late if
// they shared the link. Their order is the value of transferred at which each would finish if it ran alone. So a short transfer
// passes long transfers that began shortly before it, but cannot starve them.
func (l *lane) addTransfer(d *delivery) {
	d.finishTag = l.transferred + uint64(d.end-d.next)
	compare := func(other *delivery, tag uint64) int { return cmp.Compare(other.finishTag, tag) }
	at, _ := slices.BinarySearchFunc(l.transfers, d.finishTag+1, compare) // behind all equal tags
	l.transfers = slices.Insert(l.transfers, at, d)
}

func (l *lane) removeTransfer(d *delivery) {
	l.transfers = slices.DeleteFunc(l.transfers, func(other *delivery) bool { return other == d })
}

func (l *lane) isSendingRequest() bool {
	return slices.ContainsFunc(l.transfers, func(d *delivery) bool { return d.phase == sendingRest })
}

// nextRun returns an exchange for up to length fragments of the first transfer, or nil. A later transfer that has sent nothing
// after idleSince gets a single fragment out of turn instead, because the receiver discards idle calls.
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
