package calls

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// This file has the receiver's part in a leave. retry is the time in which a near caller repeats a message several times.
// A far one does so at least once in each probe interval.

// Drain makes the receiver refuse all calls whose handler has not begun, for ever.
func (r *Receiver) Drain() {
	if r.isDraining {
		return
	}
	r.isDraining = true
	for s := range r.slots {
		if s.outcome == hearsayv1.CallOutcomeReceived {
			r.capacity.addPlaces(s, -1)
			s.outcome, s.request = hearsayv1.CallOutcomeUnimplemented, reassembly{}
		}
	}
}

// FetchedAt returns the time by which the callers will have the present responses, unless they ask again. A caller says
// when it has a large one, and counts as gone if it has left, or does not ask for two probe intervals.
func (r *Receiver) FetchedAt(retry time.Duration) (at Instant) {
	if r.answeredAt == 0 {
		return 0
	}
	for s := range r.slots {
		if s.response.size() > r.cfg.PieceBytes && r.cfg.IsLive(s.session.Process) {
			at = max(at, s.lastActiveAt.Add(2*r.cfg.Period))
		}
	}
	return max(at, r.answeredAt.Add(retry))
}

// QuietAt returns the time until which a node must answer that has announced its leave (as TIME-WAIT in TCP). By then
// the callers have the announcement, or have stopped repeating. A node that has had no calls lately stays only briefly.
func (r *Receiver) QuietAt(now, announcedAt Instant, retry time.Duration) Instant {
	quietSince, stay := max(announcedAt, r.calledAt), 2*retry
	if r.calledAt != 0 && announcedAt.Sub(r.calledAt) < idleTimeoutPeriods*r.cfg.Period {
		stay = max(stay, r.cfg.Period)
		if r.cfg.IsReliable != nil { // TCP repeats far later than a caller, so stay for as long as that waits
			quietSince = max(quietSince, announcedAt.Add(2*r.cfg.Period-stay))
		}
	}
	if r.stall.longestWait(now, r.cfg.Period) > stay/2 { // messages may wait in the socket
		return max(quietSince.Add(stay), r.stall.until)
	}
	return quietSince.Add(stay)
}
