package calls

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file has the receiver's part in whole messages. It pushes a large response once, and tells a caller that polls meanwhile
// that the call is running. One that still polls after the response has passed fetches it in fragments.

// outlet has the whole responses to one caller.
type outlet struct {
	pipe pipe[*slot]
	// waiting has those for which the pipe has no room yet. Their methods take turns.
	waiting []*slot
	// lastMethod is the one that has had the last turn.
	lastMethod uint32
	// isActive: the session is in Receiver.pushing.
	isActive bool
}

// next removes and returns the oldest response of the method whose turn it is.
func (o *outlet) next() *slot {
	first := 0
	for i, s := range o.waiting {
		if s.method-o.lastMethod-1 < o.waiting[first].method-o.lastMethod-1 { // in the cyclic order of their IDs
			first = i
		}
	}
	s := o.waiting[first]
	o.waiting, o.lastMethod = slices.Delete(o.waiting, first, first+1), s.method
	return s
}

// withdraw removes a response if it still waits.
func (o *outlet) withdraw(s *slot) {
	o.waiting = slices.DeleteFunc(o.waiting, func(other *slot) bool { return other == s })
}

func (s *slot) endPush() { s.isPushed = false }

// canPush reports whether responses to a caller can now travel whole.
func (r *Receiver) canPush(now Instant, caller *session) bool {
	return r.cfg.IsReliable != nil && (caller.outlet == nil || now >= caller.outlet.pipe.stuckUntil) && r.cfg.IsReliable(caller.Process)
}

// push queues a response if it should travel whole, and reports that. An urgent one would wait behind others.
func (r *Receiver) push(now Instant, s *slot) bool {
	caller := s.session
	if s.response.size() <= r.cfg.PieceBytes || slices.Contains(r.cfg.UrgentMethods, s.method) || !r.canPush(now, caller) {
		return false
	}
	if caller.outlet == nil {
		caller.outlet = new(outlet)
	}
	o := caller.outlet
	s.isPushed, r.answeredAt, o.waiting = true, now, append(o.waiting, s)
	if !o.isActive {
		o.isActive, r.pushing = true, append(r.pushing, caller)
	}
	return true
}

// stepOutlets sends the responses and marks that are due, and returns the time of the next mark.
func (r *Receiver) stepOutlets(now Instant) Instant {
	next := never
	r.pushing = slices.DeleteFunc(r.pushing, func(caller *session) bool {
		o := caller.outlet
		o.pipe.giveUpIfStuck(now, r.cfg.Period, (*slot).endPush)
		r.fillPipe(now, caller)
		o.isActive = !o.pipe.isEmpty() && r.sessions[caller.Key] == caller
		if o.isActive {
			r.sendMark(now, caller)
			next = min(next, o.pipe.markAt)
		}
		return !o.isActive
	})
	return next
}

// fillPipe sends the whole responses to a caller for which there is room.
func (r *Receiver) fillPipe(now Instant, caller *session) {
	for o := caller.outlet; len(o.waiting) > 0 && o.pipe.hasRoom(); {
		switch s := o.next(); {
		case !r.canPush(now, caller):
			s.endPush()
			r.reply(now, s, 0)
		case o.isHopeless(now, s): // it expires unsent
		default:
			m := s.replyHeader(0)
			m.Payload, m.Code, m.Run = s.response.body, s.code, firstFragment.bits
			r.Out, r.answeredAt = append(r.Out, Outgoing{To: caller.Process, IsOrdered: true, Message: m}), now
			o.pipe.add(now, s, s.response.size())
			r.sendMark(now, caller)
		}
	}
}

// isHopeless reports whether a response would probably be late, and take the place of another. Under overload, each would
// otherwise be sent just before its deadline.
func (o *outlet) isHopeless(now Instant, s *slot) bool {
	return len(o.waiting) > 0 && !o.pipe.isEmpty() && s.deadline < now.Add(min(o.pipe.delay, o.pipe.targetDelay())*3/2)
}

// sendMark sends a mark if one is due.
func (r *Receiver) sendMark(now Instant, caller *session) {
	if mark := caller.outlet.pipe.nextMark(now, r.cfg.Period); mark != 0 {
		m := hearsayv1.AppMessage{Receiver: caller.Nonce, Outcome: hearsayv1.CallOutcomeReceived, Mark: mark}
		r.Out = append(r.Out, Outgoing{To: caller.Process, IsOrdered: true, Message: m})
	}
}

// receiveMark handles a mark or an echo of a caller.
func (r *Receiver) receiveMark(now Instant, from Process, m *hearsayv1.AppMessage) {
	if m.Mark != 0 && len(r.Out) < maxReplies {
		echo := hearsayv1.AppMessage{Receiver: from.Nonce, Outcome: hearsayv1.CallOutcomeReceived, Echo: m.Mark}
		r.Out = append(r.Out, Outgoing{To: from, Message: echo})
	}
	if caller := r.sessions[from.Key]; caller != nil && caller.Process == from && caller.outlet != nil {
		caller.outlet.pipe.echoed(now, m.Echo, (*slot).endPush)
	}
}
