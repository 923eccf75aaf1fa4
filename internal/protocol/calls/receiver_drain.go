package calls

import (
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file has the receiver's part in a graceful leave, after which each caller should have a result, or know that no handler
// ran. Package membership calls Drain, waits for the running handlers and for FetchedAt, announces the leave, and keeps replying
// until QuietAt.
//
// The parameter retry is a time in which a nearby caller retransmits several times. A distant caller retransmits at least once
// in each probe interval.

// Drain makes the receiver refuse all calls whose handler has not begun, including those with an incomplete request. It cannot
// be undone. On the wire, this refusal is the outcome Unimplemented with the flag IsOver.
func (r *Receiver) Drain() {
	if r.isDraining {
		return
	}
	r.isDraining = true
	for s := range r.slots {
		if s.outcome == hearsayv1.CallOutcomeReceived {
			r.capacity.addActive(s, -1)
			s.outcome = hearsayv1.CallOutcomeUnimplemented
			s.request = reassembly{}
		}
	}
}

// DrainMethod makes the receiver refuse the new calls of one method, ahead of Drain.
func (r *Receiver) DrainMethod(method uint32) { r.drainedMethods = append(r.drainedMethods, method) }

// refuses reports whether new calls of a method are refused because the node leaves.
func (r *Receiver) refuses(method uint32) bool {
	return r.isDraining || slices.Contains(r.drainedMethods, method)
}

// FetchedAt returns the time by which callers can be assumed to have all stored responses, or 0 if none was ever sent. Each
// further message that asks for a response moves the time on.
//
// A response of one fragment is not acknowledged, so silence for the time retry must suffice. A larger response is stored until
// its caller releases it. The node waits for that, unless the caller is no longer live, or is silent for two probe intervals.
func (r *Receiver) FetchedAt(retry time.Duration) (at Instant) {
	if r.answeredAt == 0 {
		return 0
	}
	for s := range r.slots {
		if s.response.size() > r.cfg.FragmentBytes && r.cfg.IsLive(s.session.Process) {
			at = max(at, s.lastActiveAt.Add(2*r.cfg.ProbeInterval))
		}
	}
	return max(at, r.answeredAt.Add(retry))
}

// QuietAt returns until when a node must keep replying after it has announced its leave (like TIME-WAIT in TCP). By then
// the callers have the announcement, or have stopped retransmitting. A node that has had no calls lately stays only briefly.
func (r *Receiver) QuietAt(now, announcedAt Instant, retry time.Duration) Instant {
	idleSince := max(announcedAt, r.replyWantedAt)
	linger := 2 * retry
	hadRecentCalls := r.replyWantedAt != 0 && announcedAt.Sub(r.replyWantedAt) < idleTimeoutIntervals*r.cfg.ProbeInterval
	if hadRecentCalls {
		linger = max(linger, r.cfg.ProbeInterval)
		if r.cfg.IsReliable != nil {
			// TCP retransmits far later than a caller. So stay for the two probe intervals that callers wait after a leave.
			idleSince = max(idleSince, announcedAt.Add(2*r.cfg.ProbeInterval-linger))
		}
	}
	stalledFor := r.stall.longestWait(now, r.cfg.ProbeInterval)
	if stalledFor > linger/2 { // this process was paused, so unread messages may wait in the socket
		return max(idleSince.Add(linger), r.stall.until)
	}
	return idleSince.Add(linger)
}
