package calls

import hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"

// This file builds the receiver's replies. A reply reports the present state of the call in a slot (receiver.go). The receiver
// never retransmits by itself: if a reply is lost, the caller asks again.
//
// In a message, Piece is the index of a fragment, LastPiece the index of the last fragment, and Run a bit mask of fragments.

// replyWithRun sends the response fragments that a caller has asked for. If they do not exist, it sends one reply with the state
// of the call.
func (r *Receiver) replyWithRun(now Instant, s *slot, wanted run) {
	if len(r.Out) >= maxReplies {
		return
	}
	if wanted.len() == 1 || wanted.highest() > s.response.lastFragment(r.cfg.FragmentBytes) {
		r.reply(now, s, wanted.highest())
		return
	}
	for index := range wanted.all {
		r.reply(now, s, index)
		r.Out[len(r.Out)-1].IsBulk = true
	}
}

// reply sends the state of a call. fragment is the index of the request fragment to acknowledge while the request is incomplete,
// and the index of the response fragment to send once there is a response.
func (r *Receiver) reply(now Instant, s *slot, fragment uint32) {
	m := s.replyHeader(fragment)
	if s.isPushed { // the response is on its way in one message, so the caller must not fetch fragments
		m.Outcome = hearsayv1.CallOutcomeRunning
	}
	switch m.Outcome {
	case hearsayv1.CallOutcomeReceived:
		m.Piece = fragment
		m.Run = s.request.inBlock(fragment / MaxRun)
	case hearsayv1.CallOutcomeRunning, hearsayv1.CallOutcomeBusy:
		s.isAcked = true
		m.Run = firstFragment.bits // release 0.6 reads it: without it, a caller sends no runs
	case hearsayv1.CallOutcomeUnimplemented:
		m.IsOver = r.refuses(s.method) // with this flag, the outcome means that the node is leaving
		if m.IsOver && !r.isDraining {
			m.Channel = s.method // the refusal is only for this method
		}
	case hearsayv1.CallOutcomeDone, hearsayv1.CallOutcomeFailed:
		if fragment > s.response.lastFragment(r.cfg.FragmentBytes) {
			m.Outcome = hearsayv1.CallOutcomeForgotten
			break
		}
		r.answeredAt = now
		m.Code = s.code
		s.response.putFragment(&m, fragment, r.cfg.FragmentBytes)
		// Release 0.6 reads this Run: without it, a caller asks for the remaining fragments one by one.
		if fragment == 0 && m.LastPiece > 0 {
			m.Run = firstFragment.bits
		}
	}
	r.Out = append(r.Out, Outgoing{To: s.session.Process, Message: m})
}

// replyHeader returns a reply with the fields that do not depend on the outcome.
func (s *slot) replyHeader(fragment uint32) hearsayv1.AppMessage {
	m := hearsayv1.AppMessage{Number: s.number, Receiver: s.session.Nonce, Outcome: s.outcome, Slot: s.index, Serial: s.serial}
	if s.index >= manySlots && fragment == 0 { // release 0.6 reads it: without it, a caller uses fewer slots
		m.Slots = maxSlots
	}
	if s.isPushed { // in a reply, this field says for how long the response will occupy the link
		m.TimeoutMillis = s.session.pushQueue.pipe.millisFor(s.response.size())
	}
	return m
}
