package nodecore

import (
	"context"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
)

// SeenParts has the parts that a node has seen on any member since its start.
type SeenParts struct {
	// HasQuorum: a member has started a quorum, or has had one in its data directory.
	HasQuorum bool
	// HasStateFile: a member has kept cluster state in a file.
	HasStateFile bool
}

// storedData is what a node knows of data on volumes. It is safe for concurrent use.
type storedData struct {
	// hasSeenQuorum and hasSeenStateFile are the fields of SeenParts.
	hasSeenQuorum, hasSeenStateFile atomic.Bool
}

// watchStoredData follows what the members store. It tells the coordinator and the state file if any member stores data.
func (m *Machine) watchStoredData() {
	k := &m.keeper
	if k.file.HasStoredData {
		private.Of(m.Coordinator).NoteStoredData()
	}
	m.Replicas.OnChange = func(change *state.Change) {
		isNews := change.Type != unlinked.PlacementAdvertType || !k.hasSeenStoredData // a placement takes time to read
		if !isNews || !unlinked.ShowsStoredData(change) {
			return
		}
		switch change.Type {
		case unlinked.QuorumAdvertType:
			m.storedData.hasSeenQuorum.Store(true)
		case unlinked.ClusterStateAdvertType:
			m.storedData.hasSeenStateFile.Store(true)
		}
		if m.cfg.File != nil && !k.hasSeenStoredData {
			k.isDue = true
			private.Of(m.Coordinator).NoteStoredData()
		}
		k.hasSeenStoredData = true
	}
}

// SeenParts returns the parts that the node has seen.
func (m *Machine) SeenParts() SeenParts {
	return SeenParts{HasQuorum: m.storedData.hasSeenQuorum.Load(), HasStateFile: m.storedData.hasSeenStateFile.Load()}
}

// StoresData reports whether the state of a member shows a quorum, cluster state in a file, or shards with data. It waits for
// the loop, and returns true after the end of the node.
func (m *Machine) StoresData(id string) bool {
	stores := false
	err := m.driver.Do(context.Background(), func(membership.Instant) error {
		if held := m.Coordinator.StateOf(id); held != nil {
			for change := range held.All() {
				stores = stores || unlinked.ShowsStoredData(&change)
			}
		}
		return nil
	})
	return stores || err != nil
}

// SetKeepsState sets whether the node's file has cluster state that no other member has saved. The announcement of a leave says
// so. It waits for the loop.
func (m *Machine) SetKeepsState(on bool) {
	_ = m.driver.Do(context.Background(), func(membership.Instant) error { // a node that has ended announces nothing
		private.Of(m.Coordinator).SetKeepsState(on)
		return nil
	})
}

// LeftWithState reports whether a view shows a member that has announced that.
func (m *Machine) LeftWithState(view *membership.View, id string) bool {
	return private.Of(m.Coordinator).LeftWithState(view, id)
}
