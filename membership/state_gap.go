package membership

import (
	"container/heap"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// stateGap is a member whose state this node holds only in part.
type stateGap struct {
	owner uint64
	// holder is the peer that last announced or sent newer state.
	holder uint64
	// requestedFrom is the peer of the last request, and attempts the number of
	// requests without progress.
	requestedFrom       uint64
	requestedAt, nextAt Instant
	attempts            int
	// isAnswering: requestedFrom is sending its answer. The answer ends at cutAt, and
	// the peer has more. cutAt is zero if the end has not arrived.
	isAnswering bool
	cutAt       state.Position
	// passesOn: the update did not fit into a datagram, or is fetched from another zone. This node broadcasts the state
	// above the version since when the gap is closed, so that other peers can request
	// it here.
	passesOn bool
	since    uint64
	// Until streamsUntil, an answer is probably on its way over a reliable network.
	streamsUntil Instant
	// index is the index in the queue.
	index int
}

// noteGap notes that a peer has announced newer state of a member. The state is
// requested after wait, unless it arrives before.
func (s *stateRelay) noteGap(e *records.Entry, holder uint64, wait time.Duration) *stateGap {
	gap := s.gaps.byOwner[e.Key()]
	if gap == nil {
		gap = &stateGap{owner: e.Key(), holder: holder, nextAt: s.now.Add(wait), since: e.ContiguousVersion()}
		heap.Push(&s.gaps, gap)
		return gap
	}
	if !gap.isAnswering && !(gap.attempts < steadyAttempts && s.peers.isInOtherZone(holder) && !s.peers.isInOtherZone(gap.holder)) {
		gap.holder = holder
		if gap.attempts == 0 {
			s.gaps.schedule(gap, min(gap.nextAt, s.now.Add(wait)))
		}
	}
	return gap
}

// requestNow lets the holder be asked in this step, in spite of the backoff. It has no
// effect while a peer is answering or was just asked.
func (s *stateRelay) requestNow(gap *stateGap) {
	if !gap.isAnswering && (gap.requestedAt == 0 || s.now.Sub(gap.requestedAt) >= s.retryDelay()) {
		gap.attempts = 0
		s.gaps.schedule(gap, s.now)
	}
}

// recordMerged notes a gap if a received record announces more state than this node
// holds. In the answer to a comparison, the difference is certain to remain, so the
// state is requested at once.
func (s *stateRelay) recordMerged(e *records.Entry, source uint64, isAnswer bool) {
	// A member that seemed dead may have lost expired fields.
	if e.Live() && e.VerdictChangedAt() == s.now && e.State() != nil && e.State().Revive() {
		s.table.UpdateStateVersion(e, 0)
	}
	if e.HasStateGap() && isAnswer {
		s.requestNow(s.noteGap(e, source, 0))
	} else if e.HasStateGap() {
		s.noteGap(e, source, s.cfg.GossipInterval)
	}
}

// gapUpdated notes that an update did not close a gap. Other updates usually do. But an
// update that does not fit into a datagram is sent only in part, and a peer that has
// the rest says so (hasRest). It is asked at once. After that, this node has the rest,
// too, and says so to its peers. So a large write spreads from peer to peer, and not
// from the owner to all.
func (s *stateRelay) gapUpdated(e *records.Entry, source uint64, hasRest bool) {
	wait := s.retryDelay()
	if s.peers.isInOtherZone(source) {
		wait = s.crossingWait(s.table.Lookup(source))
	}
	gap := s.noteGap(e, source, wait)
	if hasRest {
		gap.passesOn = true
		s.requestNow(gap)
	}
}

// refusalPause is the number of probe intervals after which state is requested again that
// this node could not store.
const refusalPause = 60

// stateRefused handles state that this node cannot store because of its limits. Members are
// asked for it again after a long time, when there may be memory.
func (s *stateRelay) stateRefused(e *records.Entry, source uint64) {
	pause := refusalPause * s.cfg.ProbeInterval
	gap := s.noteGap(e, source, pause)
	gap.attempts, gap.isAnswering = max(gap.attempts, 1), false
	gap.requestedAt = s.now.Add(pause)
	s.gaps.schedule(gap, gap.requestedAt)
	if s.refusedAt == 0 || s.now.Sub(s.refusedAt) >= pause {
		s.emit(StateMemoryExceeded{Limit: s.cfg.StateMemory})
	}
	s.refusedAt = s.now
}

// expects reports whether the node is trying to get the missing state of a member.
func (s *stateRelay) expects(e *records.Entry) bool {
	return s.gaps.byOwner[e.Key()] != nil && !s.hasRefused(e)
}

// hasRefused reports whether the node pauses after stateRefused.
func (s *stateRelay) hasRefused(e *records.Entry) bool {
	gap := s.gaps.byOwner[e.Key()]
	return gap != nil && gap.requestedAt > s.now
}

// isCatchingUp reports whether the node has lately missed the state of many members.
func (s *stateRelay) isCatchingUp() bool {
	if s.gaps.Len() >= burstSize {
		s.catchesUpUntil = s.afterPeriods(1)
	}
	return s.now < s.catchesUpUntil
}

// closeGap removes the gap of a member whose state is complete.
func (s *stateRelay) closeGap(e *records.Entry, source uint64) {
	gap := s.gaps.byOwner[e.Key()]
	if gap == nil {
		return
	}
	heap.Remove(&s.gaps, gap.index)
	// A node that has missed much has probably missed it alone.
	if gap.passesOn || s.isJoined && !s.isCatchingUp() && s.peers.isInOtherZone(source) {
		s.updates.broadcastState(e.Key(), gap.since, source)
	}
}

// gapAnswered handles a part of an answer that did not close the gap. It reports
// whether the answer has ended and the peer has more. Datagrams can overtake each
// other, so an answer ends when all parts before its end have arrived, or after a
// timeout.
func (s *stateRelay) gapAnswered(e *records.Entry, source uint64, advanced bool, end hearsayv1.StateEnd) (hasMore bool) {
	gap := s.gaps.byOwner[e.Key()]
	if gap == nil {
		return false
	}
	if advanced {
		gap.holder, gap.isAnswering, gap.attempts = source, true, 0
		s.gaps.schedule(gap, s.now.Add(s.rtt.Timeout()))
	}
	if end == hearsayv1.StateEndAll || end == hearsayv1.StateEndCut {
		gap.streamsUntil = 0
	} else if to, ok := s.peers.routeTo(source); ok && advanced {
		s.awaitStream(gap, to)
	}
	switch end {
	case hearsayv1.StateEndAll:
		gap.requestedAt = 0 // the next peer that has the rest can be asked at once
		// A peer that knows of its own gap will soon have more. Any other peer will
		// not, so a random peer is next.
		if s.delta.LatestVersion <= s.delta.To && gap.attempts < promptAttempts {
			gap.attempts = max(gap.attempts, 2)
			s.gaps.schedule(gap, s.now)
		}
		return false
	case hearsayv1.StateEndCut:
		gap.cutAt = s.delta.End()
		if !e.State().Reached(gap.cutAt) {
			s.gaps.schedule(gap, s.now.Add(s.rtt.Timeout()/2))
		}
	}
	return gap.cutAt != state.Position{} && e.State().Reached(gap.cutAt)
}
