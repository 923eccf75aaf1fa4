package membership

import "github.com/hearsay-gossip/hearsay/internal/basics/private"

// privatePart is the part of a Coordinator that other packages of this module use.
type privatePart = private.Part[inside]

type inside struct {
	*leaveMark
	*hints
	memberWait
}

// leaveMark writes and reads the mark of an unfinished leave. Nobody passes on the state of a member that has left, so
// others cannot tell whether they have all of it. The mark is in the record, and so arrives with the removal.
type leaveMark struct{ isUnfinished bool }

// SetUnfinished sets or clears the mark of this node. The driver calls it before Leave.
func (m *leaveMark) SetUnfinished(on bool) { m.isUnfinished = on }

// LeftInOrder reports whether a view shows that a member has left by itself, without the mark. Any goroutine may call it.
func (*leaveMark) LeftInOrder(view *View, id string) bool {
	m, ok := view.find(id)
	return ok && (m.status == StatusLeaving || m.status == StatusRemoved) && m.LeavesInOrder()
}

// hints has what the libraries of a node know better than its membership. The next tick acts on it.
type hints struct{ isReturnNeeded, isClusterFound, hasStoredData bool }

// NoteReturnNeeded ends the present return delay, because no other member can do this node's work.
func (h *hints) NoteReturnNeeded() { h.isReturnNeeded = true }

// NoteClusterFound ends the wait of a pending view for the members of Coordinator.Expect.
func (h *hints) NoteClusterFound() { h.isClusterFound = true }

// NoteStoredData keeps a pending view waiting for members that have stopped, because they may have newer data.
func (h *hints) NoteStoredData() { h.hasStoredData = true }
