package membership

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/state"
)

// StateChange is a change of a member's published state.
type StateChange struct {
	// ID is the member's node ID.
	ID string
	// Generation is the generation of the member that wrote the change.
	Generation Generation
	// Change has the field and its new value. Callers must not modify the value.
	Change state.Change
	// Reset: all earlier state of the member is void, because it restarted or was
	// forgotten. Generation and Change are empty.
	Reset bool
	// Continued: all earlier state of the member remains valid in Generation, because the same
	// process has begun a new generation. Change is empty.
	Continued bool
}

// StateChanges returns the changes of all members' state since the last call, in order.
// The first call starts the recording and returns nothing. From then on, call it
// regularly, because the list grows until the next call. The slice is valid until the
// next call.
func (c *Coordinator) StateChanges() []StateChange { return c.state.takeChanges() }

// takeChanges returns the recorded changes and starts a new list.
func (s *stateRelay) takeChanges() []StateChange {
	s.isRecording = true
	s.noteDropped()
	return s.changes.take()
}

// noteChanges records changes of a member's state, and updates its health and services in the view.
func (s *stateRelay) noteChanges(id string, g Generation, changes []state.Change) {
	if slices.ContainsFunc(changes, concernsView) {
		if e := s.table.LookupID(id); e != nil {
			s.recompute(e)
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

// noteDropped records the members whose state the table has dropped.
func (s *stateRelay) noteDropped() {
	for _, dropped := range s.table.TakeDroppedState() {
		if !s.isRecording || dropped.ID == s.cfg.ID {
			continue
		}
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
