package membership

import (
	"container/heap"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/state"
)

// This file requests missing member state. A "gap" (state_gap.go) stands for the writes of one member, the "owner", of which this
// node has heard but which it does not have. Any peer with a copy can answer. When a gap is due, step chooses a peer, asks it in one
// request for all due gaps that have chosen the same peer, and schedules the retry. Peers are identified by their keys, the hashes
// of their IDs.

const (
	// maxStateRequests limits the requests in one call of step.
	maxStateRequests = 8
	// maxRequestedOwners limits the gaps in one request.
	maxRequestedOwners = 128
	// maxExaminedGaps limits the gaps that are examined for one request.
	maxExaminedGaps = 1024
	// steadyAttempts is the number of requests before the backoff begins. With 20 % packet loss, one request in three remains
	// without an answer.
	steadyAttempts = 7
	// maxGapDoublings limits how often the backoff doubles.
	maxGapDoublings = 4
	// maxAttempts is the number of requests without progress after which the node gives up on a gap. If some member does have the
	// writes, anti-entropy finds the gap again.
	maxAttempts = steadyAttempts + 7
)

// The attempts for one gap go through a cycle of turns. The first two go to the peer that announced the writes, because a request
// can be lost.
const (
	// firstRandomTurn and the turn after it go to a random peer, which may have the same gap.
	firstRandomTurn = 2
	// ownerTurn goes to the owner. It comes last, so that not all nodes ask the owner.
	ownerTurn = 4
)

// step sends the requests that are due. Coordinator.Tick calls it, and it returns when it must be called again.
func (s *stateRelay) step() Instant {
	var random uint64 // the same random peer for all gaps, so that they share a request
	for requests := 0; s.gaps.Len() > 0; {
		gap := s.gaps.heap[0]
		switch e := s.table.Lookup(gap.owner); {
		case gap.nextAt > s.now:
			return gap.nextAt
		case e == nil || !e.HasStateGap() || gap.attempts >= maxAttempts: // the gap is closed or hopeless
			heap.Pop(&s.gaps)
			continue
		case s.isStreaming(gap):
			s.gaps.schedule(gap, s.now.Add(s.retryDelay()))
			continue
		case requests == maxStateRequests:
			return gap.nextAt
		}
		requests++
		if random == 0 {
			random = s.randomSource()
		}
		source := s.nextSource(gap, random)
		if to, ok := s.peers.routeTo(source); ok {
			s.requestState(to, func(gap *stateGap) bool {
				return gap.nextAt <= s.now && !s.isStreaming(gap) && s.nextSource(gap, random) == source
			})
		} else {
			s.postpone(gap)
		}
	}
	return Never
}

// randomSource returns the key of a random peer, if possible in this zone, or 0.
func (s *stateRelay) randomSource() uint64 {
	if s.peers.spreadsByZone() {
		for _, e := range s.peers.pickInZone(s.cfg.Zone, 1, nil) {
			return e.Key()
		}
	}
	for _, e := range s.peers.pickPeers(1, nil) {
		return e.Key()
	}
	return 0
}

// nextSource returns the key of the peer whose turn it is for a gap. random is the peer for the random turns.
func (s *stateRelay) nextSource(gap *stateGap, random uint64) uint64 {
	switch turn := gap.attempts % (ownerTurn + 1); {
	case turn < firstRandomTurn:
		return gap.source
	case turn < ownerTurn:
		return random
	case gap.attempts == ownerTurn && s.peers.isInOtherZone(gap.owner):
		return gap.source // skip the owner in the first cycle: it is probably delivering the writes to this zone already
	}
	return gap.owner
}

// postpone counts an attempt and schedules the next, with exponential backoff.
func (s *stateRelay) postpone(gap *stateGap) {
	wait := s.rtt.Timeout()
	if gap.attempts > 0 {
		wait = max(wait, s.retryDelay()<<min(max(gap.attempts-steadyAttempts, 0), maxGapDoublings))
	}
	// Wait at least a round trip. The node remembers only its latest requests (questionLog), so early retries would keep it from
	// recognizing the answers. tableRoundTrip is the only measurement that a joining node has.
	wait = max(wait, s.waitFor(s.tableRoundTrip))
	// Package pace lengthens the wait in a mass start over connections.
	wait = s.pace.Wait(pace.ForState, wait)
	if e := s.livePeer(gap.requestedFrom); e != nil && s.peers.isInOtherZone(e.Key()) {
		wait = max(wait, s.zoneWait(e))
	} else if e != nil {
		wait = max(wait, s.distanceWait(e))
	}
	gap.attempts++
	gap.isAnswering = false
	s.gaps.schedule(gap, s.now.Add(wait))
}

// requestRest asks the sender again for all gaps that it was last asked for. It is called when the sender's answer has reached its
// size limit, or when the sender has first demanded proof of this node's address.
func (s *stateRelay) requestRest(from *sender) {
	if from.entry == nil {
		from.entry = s.table.Lookup(from.envelope.Sender)
	}
	s.requestState(s.replyTo(from), func(gap *stateGap) bool {
		if gap.requestedFrom != from.envelope.Sender {
			return false
		}
		gap.attempts = min(gap.attempts, steadyAttempts) // no backoff: other gaps may just have filled the answer
		return true
	})
}

// requestState sends one request, for as many of the gaps that isSelected accepts as fit into a datagram.
func (s *stateRelay) requestState(to destination, isSelected func(*stateGap) bool) {
	d := s.openRequest(to, questionState, to.key, s.questions.tokenFor(s.now, to.address))
	d.measure(s.budget(d.to) - elementOverhead)
	s.selected = s.selected[:0]
	for _, gap := range s.gaps.heap[:min(s.gaps.Len(), maxExaminedGaps)] {
		if isSelected(gap) && len(s.selected) < maxRequestedOwners {
			s.selected = append(s.selected, gap)
		}
	}
	for _, gap := range s.selected {
		e := s.table.Lookup(gap.owner)
		if e == nil {
			continue
		}
		held := heldState(e).Request()
		request := hearsayv1.StateRequest{
			Owner: e.Key(), Generation: uint64(e.Generation()), From: held.From, GCVersion: held.GCVersion, Until: held.Until,
			PartVersion: held.PartVersion, PartOffset: held.PartOffset, Continuing: gap.isAnswering, Latest: e.StateVersion(),
		}
		if !d.tryReserve(request.Size() + elementOverhead) {
			break
		}
		d.syncRequest.States = append(d.syncRequest.States, request)
		gap.requestedFrom = to.key
		gap.requestedAt = s.now
		gap.cutAt = state.Position{}
		s.awaitStream(gap, to)
		s.postpone(gap)
		if gap.attempts > steadyAttempts { // the path may be dropping full-size datagrams, so have its MTU tested
			s.mtu.suspect(to)
		}
	}
	if len(d.syncRequest.States) > 0 {
		s.stats.StateRequests++
		s.post(d)
	}
}

// stateStream describes the last message that has arrived as part of a long answer, with member state or with member records. A
// reliable transport delivers in order, so answers to later requests may be queued behind that answer. On a slow link this can take
// long, because a joining node has hundreds of requests open.
type stateStream struct {
	// askedAt is when the request was sent that the message answers.
	askedAt   Instant
	arrivedAt Instant
}

// noteStream notes the arrival of a part of the answer to a request that was sent at askedAt.
func (s *stateRelay) noteStream(askedAt Instant) {
	s.stream = stateStream{askedAt, s.now}
}

// awaitStream holds back the retry for a gap if the peer is reached over a reliable transport, such as TCP. There an answer is lost
// only with its connection, and each retry would queue another copy behind it.
func (s *stateRelay) awaitStream(gap *stateGap, peer destination) {
	switch {
	case !s.isReliable(peer):
		// Datagrams can be lost, so the usual retries apply.
	case gap.passesOn || gap.isAnswering: // the answer is probably large
		// passesOn marks a write that was too large to gossip, and isAnswering an answer of which a part has arrived.
		gap.streamsUntil = s.now.Add(s.cfg.PauseTolerance)
	default:
		gap.streamsUntil = s.now.Add(s.cfg.ProbeInterval / 2)
	}
}

// isStreaming reports whether the answer for a gap is probably still on its way.
func (s *stateRelay) isStreaming(gap *stateGap) bool {
	last := s.stream
	isQueued := gap.streamsUntil != 0 && last.askedAt <= gap.requestedAt && last.arrivedAt > s.afterPeriods(-1)
	return gap.streamsUntil > s.now || isQueued
}
