package membership

import (
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// StateOf returns the state that this node holds of a member, or nil. Callers must not
// change it.
func (c *Coordinator) StateOf(id string) *state.Store {
	if id == c.cfg.ID {
		return c.state.own
	}
	if e := c.table.LookupID(id); e != nil {
		return e.State()
	}
	return nil
}

// heldState returns the state that this node holds of a member, or an empty one.
func heldState(e *records.Entry) *state.Store {
	if e.State() != nil {
		return e.State()
	}
	return state.NewStore(state.Config{Owner: e.Key(), Generation: uint64(e.Generation())})
}

// stateRelay writes the node's own replicated state, and merges, requests and sends the
// state of all members. The broadcaster sends the updates.
type stateRelay struct {
	base
	updates *broadcaster
	courier *courier
	// own is the node's own state. It exists before the node has a record.
	own           *state.Store
	tombstoneAges []tombstoneAge
	// contested is false state of this node that other nodes hold.
	contested falseState
	gaps      gapQueue
	// catchesUpUntil is a period after the last time at which there were many gaps.
	catchesUpUntil Instant
	// refusedAt is the last time at which the memory for state was too small, or 0.
	refusedAt Instant
	// unverified is a member whose state may be false here, or 0. askedAt is the last time at
	// which an owner was asked.
	unverified uint64
	askedAt    Instant

	// changes are recorded since the first call of takeChanges (isRecording).
	isRecording bool
	changes     mailbox[StateChange]

	// selected, delta and scratch are reused.
	selected []*stateGap
	delta    state.Delta
	scratch  []state.Change
	stream   stateStream
}

func newStateRelay(b base, updates *broadcaster, courier *courier) stateRelay {
	return stateRelay{
		base: b, updates: updates, courier: courier, gaps: gapQueue{byOwner: make(map[uint64]*stateGap)},
		own: state.NewStore(state.Config{Owner: b.key, Limit: b.cfg.StateBudget}),
	}
}

// mergeDelta merges a delta of a member, from the peer source. It reports whether the delta ends an answer whose
// sender has more.
func (s *stateRelay) mergeDelta(e *records.Entry, delta *hearsayv1.StateDelta, source uint64, isAnswer bool) (hasMore bool) {
	g := Generation(delta.Generation)
	switch {
	case g < e.Generation() || !e.Live():
		s.stats.StateIgnored++
		return false
	case e == s.table.Self():
		s.checkClaim(max(delta.To, delta.Latest), delta.GCVersion)
		return false
	}
	decodeState(&s.delta, delta)
	before, announced := e.ContiguousVersion(), e.StateVersion()
	applied, result := s.table.ApplyState(e, &s.delta, s.scratch[:0])
	s.scratch = applied
	s.stats.StateDeltas++
	s.stats.StateChanged += uint64(len(applied))
	s.stats.StateRefused += uint64(result.Refused)
	s.noteChanges(e.ID(), g, applied)
	if len(applied) > 0 || e.StateVersion() > announced || e.ContiguousVersion() != before {
		s.noteChange()
		// The rumour of a write stays in the node that has heard it, so that its zone waits for the delivery.
		if !isAnswer && (delta.End == hearsayv1.StateEndCut || len(applied) > 0 || !s.peers.isInOtherZone(source)) {
			s.updates.broadcastState(e.Key(), min(before, e.ContiguousVersion()), source)
		}
	}
	switch {
	case !e.HasStateGap():
		s.closeGap(e, source)
	case result.ExceedsLimit:
		s.stateRefused(e, source)
	case isAnswer:
		return s.gapAnswered(e, source, result.Advanced, delta.End)
	default:
		s.gapUpdated(e, source, delta.End == hearsayv1.StateEndCut)
	}
	return false
}
