package membership

import (
	"cmp"
	"container/heap"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// This file keeps track of the member state that this node lacks. Each member, the "owner" of its state, numbers its writes with
// rising versions. There is a "gap" if this node has heard of a version, but does not have all writes up to it.
//
// Gossip closes most gaps within moments, so a gap first waits in a queue. The functions here react to what arrives, and set when
// the gap is due and which peer is likely to have the writes. state_request.go sends the requests. An answer can take several
// datagrams. Its last part is marked StateEndAll if the peer has nothing more, or StateEndCut if it has reached a size limit.
// Members are identified by their keys, the hashes of their IDs.

type stateGap struct {
	// owner is the key of that member.
	owner uint64
	// source is the key of the peer to ask first: the last that has announced or sent newer writes.
	source uint64
	// requestedFrom is the key of the peer that got the last request, or 0.
	requestedFrom uint64
	// requestedAt is when the last request was sent, or 0 if none is outstanding. stateRefused sets it to a time in the future,
	// which blocks requestNow.
	requestedAt Instant
	// nextAt is when the next request is due. It orders the queue, so only gapQueue.schedule may change it.
	nextAt Instant
	// attempts counts the requests since the last progress. It selects the next peer and the backoff.
	attempts int
	// isAnswering is true if a useful part of an answer has arrived since the last request.
	isAnswering bool
	// cutAt is the position in the state at which the answer ends with StateEndCut. It is zero until that part has arrived.
	cutAt state.Position
	// passesOn is true if the gap comes from a write that was too large to gossip. When the gap is closed, this node announces the
	// write, so that its peers can fetch it here.
	passesOn bool
	// since is the version up to which the state was complete when the gap was noticed.
	since uint64
	// streamsUntil is the time until which an answer over a reliable transport is assumed to be on its way, or 0 if none is awaited.
	streamsUntil Instant
	// index is the position of the gap in gapQueue.heap.
	index int
}

// noteGap notes that the peer source has announced newer state of e, and returns the gap. The first request is due after wait at the
// latest.
func (s *stateRelay) noteGap(e *records.Entry, source uint64, wait time.Duration) *stateGap {
	gap := s.gaps.byOwner[e.Key()]
	if gap == nil {
		gap = &stateGap{owner: e.Key(), source: source, nextAt: s.now.Add(wait), since: e.ContiguousVersion()}
		heap.Push(&s.gaps, gap)
		return gap
	}
	if gap.isAnswering {
		return gap
	}
	if gap.attempts < steadyAttempts && s.peers.isInOtherZone(source) && !s.peers.isInOtherZone(gap.source) {
		return gap // keep the source in this zone until it has failed several times
	}
	gap.source = source
	if gap.attempts == 0 {
		s.gaps.schedule(gap, min(gap.nextAt, s.now.Add(wait)))
	}
	return gap
}

// requestNow makes a request to the gap's source due now, in spite of any backoff, unless a peer is answering or was just asked.
func (s *stateRelay) requestNow(gap *stateGap) {
	wasJustAsked := gap.requestedAt != 0 && s.now.Sub(gap.requestedAt) < s.retryDelay()
	if !gap.isAnswering && !wasJustAsked {
		gap.attempts = 0
		s.gaps.schedule(gap, s.now)
	}
}

// recordMerged is called when a member record from the peer source has changed e. A record names its owner's latest version, so it
// can reveal a gap. If this node had to request the record (isAnswer), gossip has passed it by, so it requests the state at once.
func (s *stateRelay) recordMerged(e *records.Entry, source uint64, isAnswer bool) {
	hasJustReturned := e.Live() && e.VerdictChangedAt() == s.now
	if hasJustReturned && e.State() != nil {
		// Fields that expired while the member seemed dead must be fetched again.
		lacksFields := e.State().Revive()
		if lacksFields {
			s.table.UpdateStateVersion(e, 0)
		}
	}
	if !e.HasStateGap() {
		return
	}
	if isAnswer {
		s.requestNow(s.noteGap(e, source, 0))
	} else {
		s.noteGap(e, source, s.cfg.GossipInterval)
	}
}

// gapUpdated is called when gossip from the peer source has left a gap. The node usually waits for more gossip. But a large write is
// gossiped only in part, and a sender that has the rest says so (hasRest). The node then fetches it at once, and offers it to its
// own peers in turn. So a large write spreads from peer to peer, and not from the owner to all.
func (s *stateRelay) gapUpdated(e *records.Entry, source uint64, hasRest bool) {
	wait := s.retryDelay()
	if s.peers.isInOtherZone(source) {
		// The owner is probably delivering the write to this zone already, so allow time for that.
		wait = s.crossingWait(s.table.Lookup(source))
	}
	gap := s.noteGap(e, source, wait)
	if hasRest {
		gap.passesOn = true
		s.requestNow(gap)
	}
}

// gapAnswered is called when a part of an answer, which is in s.delta, has left a gap. advanced is true if that part has brought
// progress, and end is its mark. The result is true if the answer is complete and the peer has more. Datagrams can overtake each
// other, so an answer is complete only when all parts before the marked one have arrived too.
func (s *stateRelay) gapAnswered(e *records.Entry, source uint64, advanced bool, end hearsayv1.StateEnd) (hasMore bool) {
	gap := s.gaps.byOwner[e.Key()]
	if gap == nil {
		return false
	}
	if advanced {
		gap.source = source
		gap.isAnswering = true
		gap.attempts = 0
		s.gaps.schedule(gap, s.now.Add(s.rtt.Timeout()))
	}
	if end == hearsayv1.StateEndAll || end == hearsayv1.StateEndCut {
		gap.streamsUntil = 0
	} else if to, ok := s.peers.routeTo(source); ok && advanced {
		// Over a reliable transport the rest of the answer will follow, so hold back the retry.
		s.awaitStream(gap, to)
	}
	switch end {
	case hearsayv1.StateEndAll:
		gap.requestedAt = 0 // the next peer that has the rest can be asked at once
		return false
	case hearsayv1.StateEndCut:
		gap.cutAt = s.delta.End()
		if !e.State().Reached(gap.cutAt) {
			s.gaps.schedule(gap, s.now.Add(s.rtt.Timeout()/2))
		}
	}
	return gap.cutAt != state.Position{} && e.State().Reached(gap.cutAt)
}

// closeGap removes the gap of a member whose state is now complete, thanks to the peer source. The node gossips the writes if its
// peers probably lack them too: if they were large, or had to be fetched from another zone.
func (s *stateRelay) closeGap(e *records.Entry, source uint64) {
	gap := s.gaps.byOwner[e.Key()]
	if gap == nil {
		return
	}
	heap.Remove(&s.gaps, gap.index)
	peersLackIt := gap.passesOn
	if !peersLackIt && s.isJoined {
		// A node with many gaps has probably been away, and its zone has the writes already.
		peersLackIt = !s.isCatchingUp() && s.peers.isInOtherZone(source)
	}
	if peersLackIt {
		s.updates.broadcastState(e.Key(), gap.since, source)
	}
}

// isCatchingUp reports whether the node has many gaps, or had many at another call within the last probe interval.
func (s *stateRelay) isCatchingUp() bool {
	if s.gaps.Len() >= burstSize {
		s.catchesUpUntil = s.afterPeriods(1)
	}
	return s.now < s.catchesUpUntil
}

// refusalPause is the number of probe intervals for which the node does not request state that it could not store.
const refusalPause = 60

// stateRefused is called when the state of e exceeds this node's memory limits. It warns the user, and puts off the next request
// until there may be memory again.
func (s *stateRelay) stateRefused(e *records.Entry, source uint64) {
	pause := refusalPause * s.cfg.ProbeInterval
	gap := s.noteGap(e, source, pause)
	gap.attempts = max(gap.attempts, 1) // with 0, noteGap would bring the request forward
	gap.isAnswering = false
	gap.requestedAt = s.now.Add(pause)
	s.gaps.schedule(gap, gap.requestedAt)
	if s.refusedAt == 0 || s.now.Sub(s.refusedAt) >= pause {
		s.emit(StateMemoryExceeded{Limit: s.cfg.StateMemory})
	}
	s.refusedAt = s.now
}

// hasRefused reports whether requests for the state of e are paused by stateRefused.
func (s *stateRelay) hasRefused(e *records.Entry) bool {
	gap := s.gaps.byOwner[e.Key()]
	return gap != nil && gap.requestedAt > s.now
}

// expects reports whether the node is trying to get the missing state of a member.
func (s *stateRelay) expects(e *records.Entry) bool {
	return s.gaps.byOwner[e.Key()] != nil && !s.hasRefused(e)
}

// gapQueue has all gaps. It implements heap.Interface.
type gapQueue struct {
	// byOwner has the same gaps as heap, by the keys of their owners.
	byOwner map[uint64]*stateGap
	// heap is ordered by stateGap.nextAt. The owner's key breaks ties, so that the order is deterministic.
	heap []*stateGap
}

// schedule sets the time of the next request for a gap that is in the queue.
func (q *gapQueue) schedule(gap *stateGap, at Instant) {
	gap.nextAt = at
	heap.Fix(q, gap.index)
}

func (q *gapQueue) Len() int { return len(q.heap) }

func (q *gapQueue) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(q.heap[i].nextAt, q.heap[j].nextAt), cmp.Compare(q.heap[i].owner, q.heap[j].owner)) < 0
}

func (q *gapQueue) Swap(i, j int) {
	q.heap[i], q.heap[j] = q.heap[j], q.heap[i]
	q.heap[i].index, q.heap[j].index = i, j
}

// Push adds a gap to the end.
func (q *gapQueue) Push(value any) {
	gap := value.(*stateGap)
	gap.index = len(q.heap)
	q.byOwner[gap.owner] = gap
	q.heap = append(q.heap, gap)
}

// Pop removes the last gap.
func (q *gapQueue) Pop() any {
	last := len(q.heap) - 1
	gap := q.heap[last]
	q.heap = slices.Delete(q.heap, last, last+1)
	delete(q.byOwner, gap.owner)
	if last == 0 && cap(q.heap) > maxReusedCap { // free the memory from the join, when every member had a gap
		q.heap = nil
		q.byOwner = make(map[uint64]*stateGap)
	}
	return gap
}
