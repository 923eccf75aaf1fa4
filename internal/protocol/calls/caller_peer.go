package calls

import (
	"slices"
	"time"
)

// peer is the caller's state for one receiving process. The first call creates it, and Caller.Sweep removes it when it is idle.
//
// Each unfinished call (a delivery) is in exactly one place: first in arrivals, then in the lane that queues its method, and
// from its first transmission on in slots.
type peer struct {
	Process
	// hasReplied is set by the first reply, which ends the slow start with single fragments and initialSlots.
	hasReplied bool
	// refusal is the outcome with which each new call ends at once, such as Leaving. It is Open while the peer takes calls.
	refusal Outcome

	// arrivals has the calls that were made since the last Caller.Step.
	arrivals []*delivery
	// lanes has a queue for each recently called method.
	lanes []*lane
	// slots has the calls that have started (caller_slots.go).
	slots slotTable
	// virtualTime is the clock of fair queueing, in bytes: the highest lane.virtualTime at which a lane has sent. A lane that was
	// idle continues from here, so that it cannot save up turns.
	virtualTime int64
	pending     int
	// smallInFlight is the part of path.inFlight that belongs to small requests and polls, in bytes.
	smallInFlight int
	// localBytes estimates how much of the single-fragment messages in flight is still in the queues of the transports.
	localBytes int

	isScheduled    bool // the peer is in shared.sendQueue
	isUrgent       bool // the peer is in Caller.urgent
	isPaced        bool // the peer is in Caller.paced
	isPiped        bool // the peer is in Caller.piped
	isAwaitingPipe bool // the peer is in Caller.awaitingPipe

	// pipe tracks the large requests that travel unfragmented (whole_pipe.go).
	pipe pipe[*delivery]
	// releasable has the slots whose unfragmented responses have arrived. Caller.echo tells the receiver to free them.
	releasable []uint32

	// path is the congestion control for this receiver.
	path path
	// shared is the window that the peer shares with the others of its tier. Caller.move changes it.
	shared *sharedWindow
	// unansweredFor is the longest wait that has ended in consecutive timeouts since the last sample of the round trip, or 0.
	unansweredFor time.Duration
	// lossyUntil is one probe interval after the latest loss. A loss before that time continues a series.
	lossyUntil Instant
	// lossySince is the time of the first loss in that series.
	lossySince Instant
	// progress records the receiver's latest reply, for loss detection.
	progress ackProgress
	// link detects that the receiver is alive, but cannot be reached directly.
	link link
	// timeouts counts the retransmission timeouts since the last reply.
	timeouts int
	// timeoutOrder is the Caller's count of transmissions when timeouts last rose. Only a later transmission raises timeouts
	// again, so messages that were in flight together count once.
	timeoutOrder uint64
	// silentSince is the time of the first transmission after the last reply, or never.
	silentSince Instant
	// usedAt is the last time at which the peer was known to have an unfinished call.
	usedAt Instant
	// sentAt is the time of the latest transmission.
	sentAt Instant
	// unresponsiveAt is just after the latest transmission that followed two or more timeouts. Calls that started earlier give no
	// sample of their method's latency.
	unresponsiveAt Instant
}

// laneOf returns the lane of a method, which it adds if necessary.
func (c *Caller) laneOf(now Instant, p *peer, method uint32) *lane {
	for _, l := range p.lanes {
		if l.method == method {
			return l
		}
	}
	l := &lane{
		method:     method,
		isUrgent:   slices.Contains(c.cfg.UrgentMethods, method),
		replyBytes: c.cfg.FragmentBytes / 3, // a guess, until responses arrive
		usedAt:     now,
	}
	p.lanes = append(p.lanes, l)
	return l
}

// deliveries iterates over the unfinished deliveries of a peer.
func (p *peer) deliveries(yield func(*delivery) bool) {
	visit := func(list []*delivery) (ok bool) {
		for _, d := range list {
			if d == nil || d.isOver() {
				continue
			}
			if !yield(d) {
				return false
			}
		}
		return true
	}
	if !visit(p.slots.calls) {
		return
	}
	for _, l := range p.lanes {
		if !visit(l.small) {
			return
		}
		if !visit(l.large) {
			return
		}
	}
	visit(p.arrivals)
}

// pruneLanes removes the finished entries from the lanes, and the empty lanes that got no call after idleSince.
func (p *peer) pruneLanes(idleSince Instant) {
	p.lanes = slices.DeleteFunc(p.lanes, func(l *lane) bool {
		l.removeFinished()
		return l.pending == 0 && l.usedAt <= idleSince
	})
}

// hasSlotFor reports whether a waiting call may take a slot. If it could use only one slot, it must be the oldest waiting call:
// slotTable explains why.
func (p *peer) hasSlotFor(d *delivery) bool {
	// slotLimit, the lane's share of the slots, is never below MaxRunning. The first comparison only saves computing it.
	if d.lane.started >= MaxRunning && d.lane.started >= d.lane.slotLimit(p) {
		return false
	}
	if usable := p.slots.usable(d.call.Number, d.lane.isUrgent); usable != 1 {
		return usable > 1
	}
	return !p.hasOlder(d)
}

// hasOlder reports whether a call that began before d waits for a slot.
func (p *peer) hasOlder(d *delivery) bool {
	isOlder := func(other *delivery) bool { return other != nil && other.call.Number < d.call.Number }
	return slices.ContainsFunc(p.lanes, func(l *lane) bool { return isOlder(head(&l.small)) || isOlder(head(&l.large)) })
}

func (p *peer) isResponsive() bool { return p.timeouts == 0 }
