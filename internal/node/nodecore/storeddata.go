package nodecore

import (
	"context"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
)

// watchStoredData follows what the members store. It tells the coordinator and the state file if any member stores data.
func (m *Machine) watchStoredData() {
	k := &m.keeper
	if k.file.HasStoredData {
		private.Of(m.Coordinator).NoteStoredData()
	}
	m.Replicas.OnChange = func(change *state.Change) {
		if k.hasSeenStoredData || !unlinked.ShowsStoredData(change) {
			return
		}
		if m.cfg.File != nil {
			k.isDue = true
			private.Of(m.Coordinator).NoteStoredData()
		}
		k.hasSeenStoredData = true
	}
}

// InLoop calls f where it may use the Coordinator, and waits for that. It fails after the end of the node.
func (m *Machine) InLoop(f func()) error {
	return m.driver.Do(context.Background(), func(membership.Instant) error {
		f()
		return nil
	})
}

// LackingState returns those of some members that have published state which this node has never had in full, and the members of its
// earlier processes that it has not heard of again. It waits for the loop, and returns all of ids after the end of the node.
func (m *Machine) LackingState(ids []string) []string {
	lacking := slices.Clone(ids)
	_ = m.InLoop(func() {
		lacking = slices.DeleteFunc(lacking, func(id string) bool {
			e := m.Coordinator.Table().LookupID(id)
			return e == nil || e.HasSeenState()
		})
		lacking = append(lacking, private.Of(m.Coordinator).AwaitUnmet()...)
	})
	return lacking
}

// StoresData reports whether the state of a member shows a quorum, cluster state in a file, or shards with data. It waits for
// the loop, and returns true after the end of the node.
func (m *Machine) StoresData(id string) bool {
	stores := false
	err := m.InLoop(func() {
		if held := m.Coordinator.StateOf(id); held != nil {
			for change := range held.All() {
				stores = stores || unlinked.ShowsStoredData(&change)
			}
		}
	})
	return stores || err != nil
}

// SetKeepsState sets whether the node's file has cluster state that no other member has saved. The announcement of a leave says
// so. It waits for the loop.
func (m *Machine) SetKeepsState(on bool) {
	_ = m.InLoop(func() { private.Of(m.Coordinator).SetKeepsState(on) }) // a node that has ended announces nothing
}

// LeftWithState reports whether a view shows a member that has announced that.
func (m *Machine) LeftWithState(view *membership.View, id string) bool {
	return private.Of(m.Coordinator).LeftWithState(view, id)
}
