package calls

import (
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file has the receiver's part in whole messages: large requests and responses that travel unfragmented over a reliable
// transport, such as TCP. A pipe (whole_pipe.go) tracks them: the sender follows them with a small mark, and when the other side
// echoes the mark, the messages have passed, which means that they have arrived or are lost.
//
// Receiver.Answer pushes a large response: it is sent whole, once, without being asked for. Until it has passed, a caller that
// polls is told that the call is still running. A caller that polls afterwards has lost the response, and fetches it in fragments.

// pushQueue has the whole responses to one caller. Each response is represented by the slot that stores its call.
type pushQueue struct {
	// pipe has the responses in transit.
	pipe pipe[*slot]
	// waiting has the responses that are not sent yet, the oldest first. Their methods take turns.
	waiting []*slot
	// lastMethod is the ID of the method that has had the last turn.
	lastMethod uint32
	// isActive is set while the caller's session is in Receiver.pushing.
	isActive bool
}

// isIdle reports whether the queue can be discarded: it has long been unused, and need not remember that its pipe was stuck.
func (q *pushQueue) isIdle(now Instant, probeInterval time.Duration) bool {
	return !q.isActive && now >= max(q.pipe.stuckUntil, q.pipe.movedAt.Add(idleTimeoutIntervals*probeInterval))
}

// next removes and returns the oldest response of the method whose turn it is. Methods follow each other in the cyclic order of
// their IDs.
func (q *pushQueue) next() *slot {
	distance := func(s *slot) uint32 { return s.method - q.lastMethod - 1 } // wraps around, so that lastMethod comes last
	first := 0
	for i, s := range q.waiting {
		if distance(s) < distance(q.waiting[first]) {
			first = i
		}
	}
	s := q.waiting[first]
	q.waiting = slices.Delete(q.waiting, first, first+1)
	q.lastMethod = s.method
	return s
}

// withdraw removes a response if it still waits.
func (q *pushQueue) withdraw(s *slot) {
	q.waiting = slices.DeleteFunc(q.waiting, func(other *slot) bool { return other == s })
}

// endPush makes the response available in fragments.
func (s *slot) endPush() { s.isPushed = false }

// canPush reports whether responses to a caller can now travel whole.
func (r *Receiver) canPush(now Instant, caller *session) bool {
	isStuck := caller.pushQueue != nil && now < caller.pushQueue.pipe.stuckUntil
	return !isStuck && r.cfg.IsReliable != nil && r.cfg.IsReliable(caller.Process)
}

// tryPush queues a response if it should travel whole, and reports whether it has done so. Urgent methods use fragments, because
// their responses would wait in the pipe behind other methods.
func (r *Receiver) tryPush(now Instant, s *slot) bool {
	caller := s.session
	if s.response.size() <= r.cfg.FragmentBytes || slices.Contains(r.cfg.UrgentMethods, s.method) || !r.canPush(now, caller) {
		return false
	}
	if caller.pushQueue == nil {
		caller.pushQueue = new(pushQueue)
	}
	q := caller.pushQueue
	s.isPushed = true
	r.answeredAt = now
	q.waiting = append(q.waiting, s)
	if !q.isActive {
		q.isActive = true
		r.pushing = append(r.pushing, caller)
	}
	return true
}

// stepPushQueues sends the responses and marks that are due, and returns the time of the next mark.
func (r *Receiver) stepPushQueues(now Instant) Instant {
	next := never
	r.pushing = slices.DeleteFunc(r.pushing, func(caller *session) bool {
		q := caller.pushQueue
		q.pipe.giveUpIfStuck(now, r.cfg.ProbeInterval, (*slot).endPush)
		r.fillPipe(now, caller)
		// r.sessions no longer has this session if the caller has restarted, or is no longer known.
		q.isActive = !q.pipe.isEmpty() && r.sessions[caller.Key] == caller
		if q.isActive {
			r.sendMark(now, caller)
			next = min(next, q.pipe.markAt)
		}
		return !q.isActive
	})
	return next
}

// fillPipe sends waiting responses to a caller, as long as the pipe has room.
func (r *Receiver) fillPipe(now Instant, caller *session) {
	q := caller.pushQueue
	for len(q.waiting) > 0 && q.pipe.hasRoom() {
		s := q.next()
		switch {
		case !r.canPush(now, caller): // fall back to fragments
			s.endPush()
			r.reply(now, s, 0)
		case q.wouldBeLate(now, s):
			// The response stays unsent, and is removed at its deadline.
		default:
			m := s.replyHeader(0)
			m.Payload = s.response.body
			m.Code = s.code
			m.Run = firstFragment.bits // distinguishes a whole response from a small response, which the caller need not release
			r.Out = append(r.Out, Outgoing{To: caller.Process, IsOrdered: true, Message: m})
			r.answeredAt = now
			q.pipe.add(now, s, s.response.size())
			r.sendMark(now, caller)
		}
	}
}

// wouldBeLate reports whether a response would probably arrive after its deadline, and delay other responses meanwhile. Without
// this check, an overloaded receiver would send every response just before its deadline, and all would be late.
func (q *pushQueue) wouldBeLate(now Instant, s *slot) bool {
	return len(q.waiting) > 0 && !q.pipe.isEmpty() && s.deadline < now.Add(min(q.pipe.delay, q.pipe.targetDelay())*3/2)
}

// sendMark sends a mark if one is due. Its outcome only shows that the message is from a receiver.
func (r *Receiver) sendMark(now Instant, caller *session) {
	if mark := caller.pushQueue.pipe.nextMark(now, r.cfg.ProbeInterval); mark != 0 {
		m := hearsayv1.AppMessage{Receiver: caller.Nonce, Outcome: hearsayv1.CallOutcomeReceived, Mark: mark}
		r.Out = append(r.Out, Outgoing{To: caller.Process, IsOrdered: true, Message: m})
	}
}

// receiveMark echoes a caller's mark, or handles the caller's echo of this receiver's mark.
func (r *Receiver) receiveMark(now Instant, from Process, m *hearsayv1.AppMessage) {
	if m.Mark != 0 && len(r.Out) < maxReplies {
		echo := hearsayv1.AppMessage{Receiver: from.Nonce, Outcome: hearsayv1.CallOutcomeReceived, Echo: m.Mark}
		r.Out = append(r.Out, Outgoing{To: from, Message: echo})
	}
	if caller := r.sessions[from.Key]; caller != nil && caller.Process == from && caller.pushQueue != nil {
		caller.pushQueue.pipe.echoed(now, m.Echo, (*slot).endPush)
	}
}
