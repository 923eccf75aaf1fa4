package membership

import (
	"container/heap"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
	"github.com/hearsay-gossip/hearsay/state"
)

// Limits of state requests.
const (
	// maxStateRequests limits the requests in one step.
	maxStateRequests = 8
	// maxRequestedOwners limits the members in one request.
	maxRequestedOwners = 128
	// promptAttempts limits the requests that follow each other at once because the
	// last peer had nothing more.
	promptAttempts = 4
	// steadyAttempts is the number of requests before the backoff begins. With 20 % packet
	// loss, one request in three remains without an answer.
	steadyAttempts = 7
	// maxGapDoublings limits the backoff between requests.
	maxGapDoublings = 4
	// maxAttempts is the number of requests without progress after which no member seems to
	// have the state. If a member has it, the next comparison of tables finds it.
	maxAttempts = steadyAttempts + 7
	// maxExaminedGaps limits the gaps that are examined for one request.
	maxExaminedGaps = 1024
)

// step sends the due requests and returns the time of the next call.
func (s *stateRelay) step() Instant {
	var random uint64 // the same random peer for all gaps, so that they share a request
	for requests := 0; s.gaps.Len() > 0; {
		gap := s.gaps.heap[0]
		switch e := s.table.Lookup(gap.owner); {
		case gap.nextAt > s.now:
			return gap.nextAt
		case e == nil || !e.HasStateGap() || gap.attempts >= maxAttempts: // it is closed, or no member seems to have the state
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

// nextSource returns the key of the next peer to ask: the holder twice, because a
// request can be lost, then a random peer twice, then the owner. Random peers may have
// the same gap. The owner comes last, so that not all nodes ask it.
// An owner in another zone misses its first turn, because it is probably delivering the state to this one.
func (s *stateRelay) nextSource(gap *stateGap, random uint64) uint64 {
	switch turn := gap.attempts % 5; {
	case turn == 2, turn == 3:
		return random
	case turn == 4 && (gap.attempts > turn || !s.peers.isInOtherZone(gap.owner)):
		return gap.owner
	}
	return gap.holder
}

// postpone sets the time of the next request, with exponential backoff.
func (s *stateRelay) postpone(gap *stateGap) {
	wait := s.rtt.Timeout()
	if gap.attempts > 0 {
		wait = max(wait, s.retryDelay()<<min(max(gap.attempts-steadyAttempts, 0), maxGapDoublings))
	}
	// On long links, requests that overtake their answers would also push the earlier ones out of the question log.
	wait = max(wait, s.waitFor(s.tableRoundTrip))
	wait = s.pace.Wait(pace.ForState, wait)
	if e := s.member(gap.requestedFrom); e != nil && s.peers.isInOtherZone(e.Key()) {
		wait = max(wait, s.zoneWait(e))
	} else if e != nil {
		wait = max(wait, s.distanceWait(e))
	}
	gap.attempts, gap.isAnswering = gap.attempts+1, false
	s.gaps.schedule(gap, s.now.Add(wait))
}

// requestRest requests the rest of the state that the sender was asked for.
func (s *stateRelay) requestRest(from *sender) {
	if from.entry == nil {
		from.entry = s.table.Lookup(from.envelope.Sender)
	}
	s.requestState(s.replyTo(from), func(gap *stateGap) bool {
		if gap.requestedFrom != from.envelope.Sender {
			return false
		}
		gap.attempts = min(gap.attempts, steadyAttempts) // it may only wait behind other gaps, which is no reason for a backoff
		return true
	})
}

// requestState requests the state of the selected gaps, as many as fit into an
// envelope.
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
		if !d.reserve(request.Size() + elementOverhead) {
			break
		}
		d.syncRequest.States = append(d.syncRequest.States, request)
		gap.requestedFrom, gap.requestedAt, gap.cutAt = to.key, s.now, state.Position{}
		s.awaitStream(gap, to)
		s.postpone(gap)
		if gap.attempts > steadyAttempts { // the short end of each answer may be all that arrives
			s.mtu.suspect(to)
		}
	}
	if len(d.syncRequest.States) > 0 {
		s.stats.StateRequests++
		s.post(d)
	}
}
