package membership

import (
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/state"
)

// stateRelay replicates member state: the fields that each member, their "owner", publishes about itself. Every node holds a copy
// of every member's state. See docs/internals/gossip.md.
//
// The owner numbers its writes with rising versions, anew after each restart. A "delta" carries the writes in a range of versions,
// and also announces the latest version that its sender knows. A copy is complete up to its "contiguous version". If a later version
// is known, the copy has a "gap", and the node requests the missing writes. A key is the hash of a node ID.
//
// This file merges received deltas, and records the changes for the application. The other methods are in:
//
//	state_own.go      writing this node's state, and correcting forged copies of it
//	state_gap.go      keeping track of gaps
//	state_request.go  requesting the missing writes
//	state_answer.go   answering such requests, and the wire form of deltas
type stateRelay struct {
	base
	// updates gossips writes.
	updates *broadcaster
	// courier delivers this node's writes to other zones.
	courier *courier

	// own is this node's state. It can be written before the node has joined.
	own *state.Store
	// tombstoneAges dates the deletions in own, oldest first, so that they can be forgotten after Config.TombstoneRetention.
	tombstoneAges []tombstoneAge
	// contested is what this node knows about forged copies of its state at other nodes.
	contested falseState
	// unverified is the key of a member whose state may differ between this node and the sender of the current message, although the
	// versions are equal, or 0. verifyWithOwner clears it.
	unverified uint64
	// verifiedAt is when verifyWithOwner last asked an owner.
	verifiedAt Instant

	// gaps has the members whose state is incomplete here.
	gaps gapQueue
	// catchesUpUntil is one probe interval after the node last found that it had many gaps.
	catchesUpUntil Instant
	// refusedAt is when received state last exceeded the memory limits, or 0.
	refusedAt Instant
	// stream says how far the answers to this node's requests have got.
	stream stateStream

	// isRecording is true from the first call of StateChanges. Before that, nobody would empty changes.
	isRecording bool
	// changes waits for the next call of StateChanges.
	changes mailbox[StateChange]

	// selected is a buffer for requestState.
	selected []*stateGap
	// delta is a buffer for the delta that is being merged or sent.
	delta state.Delta
	// scratch is a buffer for the changes that one operation has applied.
	scratch []state.Change
}

func newStateRelay(b base, updates *broadcaster, courier *courier) stateRelay {
	return stateRelay{
		base: b, updates: updates, courier: courier, gaps: gapQueue{byOwner: make(map[uint64]*stateGap)},
		own: state.NewStore(state.Config{Owner: b.key, Limit: b.cfg.StateBudget}),
	}
}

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

// heldState returns this node's copy of a member's state, or an empty store if it has none.
func heldState(e *records.Entry) *state.Store {
	if e.State() != nil {
		return e.State()
	}
	return state.NewStore(state.Config{Owner: e.Key(), Generation: uint64(e.Generation())})
}

// mergeDelta merges a delta of the owner e, which the peer with the key source has sent. isAnswer is true if this node has requested
// it, and false for gossip. hasMore is true if an answer has ended at its size limit, so that the caller should request the rest.
func (s *stateRelay) mergeDelta(e *records.Entry, delta *hearsayv1.StateDelta, source uint64, isAnswer bool) (hasMore bool) {
	g := Generation(delta.Generation)
	switch {
	case g < e.Generation() || !e.Live():
		s.stats.StateIgnored++
		return false
	case e == s.table.Self():
		// Only this node writes its own state, so the delta is not merged. Versions that this node has never reached reveal a
		// forgery.
		s.checkClaim(max(delta.To, delta.Latest), delta.GCVersion)
		return false
	}
	decodeState(&s.delta, delta)
	oldContiguous, oldLatest := e.ContiguousVersion(), e.StateVersion()
	applied, result := s.table.ApplyState(e, &s.delta, s.scratch[:0])
	s.scratch = applied
	s.stats.StateDeltas++
	s.stats.StateChanged += uint64(len(applied))
	s.stats.StateRefused += uint64(result.Refused)
	s.noteChanges(e.ID(), g, applied)

	senderHasRest := delta.End == hearsayv1.StateEndCut
	isNews := len(applied) > 0 || e.StateVersion() > oldLatest || e.ContiguousVersion() != oldContiguous
	if isNews {
		s.noteChange()
	}
	if isNews && !isAnswer {
		// A bare announcement from another zone is not gossiped. It would make this zone request a write that the owner is about to
		// deliver here.
		if senderHasRest || len(applied) > 0 || !s.peers.isInOtherZone(source) {
			s.updates.broadcastState(e.Key(), min(oldContiguous, e.ContiguousVersion()), source)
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
		s.gapUpdated(e, source, senderHasRest)
	}
	return false
}

// StateChange is a change of a member's published state.
type StateChange struct {
	// ID is the member's node ID.
	ID string
	// Generation is the generation of the member that wrote the change.
	Generation Generation
	// Change has the field and its new value. Callers must not modify the value.
	Change state.Change
	// Reset means that all earlier state of the member is void, because it restarted or was
	// forgotten. Generation and Change are empty.
	Reset bool
	// Continued means that all earlier state of the member remains valid in Generation, because the same
	// process has begun a new generation. Change is empty.
	Continued bool
}

// StateChanges returns the changes of all members' state since the last call, in order.
// The first call starts the recording and returns nothing. From then on, call it
// regularly, because the list grows until the next call. The slice is valid until the
// next call.
func (c *Coordinator) StateChanges() []StateChange {
	c.state.isRecording = true
	c.state.noteDropped()
	return c.state.changes.take()
}

// noteChanges records changes of a member's state for StateChanges. If they include its health or its services, which views show,
// it also asks for a new view.
func (s *stateRelay) noteChanges(id string, g Generation, changes []state.Change) {
	if slices.ContainsFunc(changes, concernsView) {
		if e := s.table.LookupID(id); e != nil {
			s.markForNextView(e)
			// The backlog collects the changes that wait for the next view, and decides when that view is published.
			s.backlog.addHealth(e.Live())
		}
	}
	if !s.isRecording {
		return
	}
	s.noteDropped()
	for _, ch := range changes {
		s.changes.add(StateChange{ID: id, Generation: g, Change: ch})
	}
}

// concernsView reports whether a change sets or removes the member's health or its list of services.
func concernsView(ch state.Change) bool {
	return ch.Slot == healthSlot || ch.Slot == records.ServiceListSlot
}

// noteDropped records a StateChange for each member whose state the member table has discarded, or carried over to a new generation
// (a new lifetime of the member's ID). State that has changed on being carried over is reported as a Reset and its present fields.
func (s *stateRelay) noteDropped() {
	for _, dropped := range s.table.TakeDroppedState() {
		if !s.isRecording || dropped.ID == s.cfg.ID {
			continue
		}
		// Next is the generation to which the state was carried over, or 0 if it was discarded.
		if dropped.Next != 0 && dropped.IsUnchanged {
			s.changes.add(StateChange{ID: dropped.ID, Generation: dropped.Next, Continued: true})
			continue
		}
		s.changes.add(StateChange{ID: dropped.ID, Reset: true})
		if e := s.table.LookupID(dropped.ID); dropped.Next != 0 && e != nil && e.State() != nil {
			for ch := range e.State().All() {
				s.changes.add(StateChange{ID: dropped.ID, Generation: e.Generation(), Change: ch})
			}
		}
	}
}
