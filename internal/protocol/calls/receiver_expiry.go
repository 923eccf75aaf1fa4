package calls

import (
	"maps"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
)

// This file frees what a receiver stores for calls. Usually the caller's next call in a slot replaces the previous call
// (receiver.go). The code here covers callers that stop: it removes calls that are past their deadline or idle, and the sessions
// (the state for one caller) of processes that have ended. The outcome Received means that a request is still incomplete.

// remove frees a slot. The call number stays in the session, so that a duplicate cannot run the handler.
func (r *Receiver) remove(s *slot) {
	if s.outcome == hearsayv1.CallOutcomeReceived {
		r.capacity.addActive(s, -1)
	}
	if s.running != nil {
		// Tell the handler that nobody waits for its response.
		s.running.abandon()
	}
	r.capacity.addBytes(&s.session.usage, -slotOverhead-s.response.size())
	r.countForStalls(s, -1)
	if s.response.size() > r.cfg.FragmentBytes {
		addCount(&s.session.usage.largeResponses, s.method, -1)
	}
	if s.isPushed { // the response may still be queued to travel unfragmented (whole_response.go)
		s.session.pushQueue.withdraw(s)
		s.endPush()
	}
	if s.isPooled && cap(s.response.body) >= buffers.MinBytes {
		r.Spent = append(r.Spent, s.response.body)
		s.isPooled = false
	}
	s.session.slots[s.index] = nil
	s.outcome = hearsayv1.CallOutcomeForgotten
	s.request = reassembly{}
	s.response = content{}
}

// forget removes the session of a process that has ended.
func (r *Receiver) forget(caller *session) {
	for _, s := range caller.slots {
		if s != nil {
			r.remove(s)
		}
	}
	delete(r.sessions, caller.Key)
}

// slots iterates over the stored calls of all sessions. The order is deterministic, so that a simulation can be repeated.
func (r *Receiver) slots(yield func(*slot) bool) {
	var keys []uint64
	for key, caller := range r.sessions {
		// Each stored call counts at least slotOverhead bytes, so this skips exactly the sessions without calls.
		if caller.usage.bytes > 0 {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	for _, key := range keys {
		for _, s := range r.sessions[key].slots {
			if s != nil && !yield(s) {
				return
			}
		}
	}
}

// expire removes the calls whose deadline has passed, and sets expiresAt to the next deadline of a large request or response.
// It reads all calls, so it puts that time at least ackDelay ahead.
func (r *Receiver) expire(now Instant) {
	r.expiresAt = never
	for s := range r.slots {
		if now >= s.deadline {
			r.remove(s)
		} else if s.outcome == hearsayv1.CallOutcomeReceived || s.response.size() > r.cfg.FragmentBytes {
			r.expiresAt = min(r.expiresAt, max(s.deadline, now.Add(ackDelay)))
		}
	}
}

// Sweep removes idle calls, and the sessions of processes that are no longer known. Call it once per probe interval.
func (r *Receiver) Sweep(now Instant) {
	isMemoryLow := r.capacity.isLow()
	for s := range r.slots {
		if !r.cfg.IsKnown(s.session.Process) || !r.shouldKeep(now, s, isMemoryLow) {
			r.remove(s)
		} else if s.running != nil {
			r.checkCaller(now, s)
		}
	}
	maps.DeleteFunc(r.sessions, func(_ uint64, caller *session) bool {
		if caller.usage.bytes == 0 { // no call is stored, so only the call numbers are still needed
			caller.slots = nil
			if caller.pushQueue != nil && caller.pushQueue.isIdle(now, r.cfg.ProbeInterval) {
				caller.pushQueue = nil
			}
		}
		return !r.cfg.IsKnown(caller.Process)
	})
}

// checkCaller tells a running handler if its caller is gone. A waiting caller polls in each probe interval. If the polls stop,
// the caller's cancellation may have been lost. For a handler that can be canceled, a reply then makes the caller repeat it.
func (r *Receiver) checkCaller(now Instant, s *slot) {
	switch idle := now.Sub(s.lastActiveAt); {
	case !r.cfg.IsLive(s.session.Process), s.deadline == never && idle > idleTimeoutIntervals*r.cfg.ProbeInterval:
		s.running.abandon()
	case s.running.onAbandon != nil && idle > r.cfg.ProbeInterval*3/2:
		r.reply(now, s, 0)
	}
}

// shouldKeep reports whether the caller may still need a call. A caller with a deadline may stall until then, say on
// a busy host, so its response is kept beyond the idle timeout unless memory is low.
func (r *Receiver) shouldKeep(now Instant, s *slot, isMemoryLow bool) bool {
	switch idle := now.Sub(s.lastActiveAt); {
	case now >= s.deadline:
		return false
	case s.outcome == hearsayv1.CallOutcomeRunning, idle <= idleTimeoutIntervals*r.cfg.ProbeInterval:
		return true
	case s.outcome == hearsayv1.CallOutcomeReceived, s.deadline == never:
		return false
	default:
		return idle <= maxRetentionIntervals*r.cfg.ProbeInterval && !isMemoryLow
	}
}
