package nodecore

import (
	"bytes"
	"context"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
)

// The member state of the libraries tells whether a cluster stores data. A node reads it also if it links none of them: as
// the first one to restart, it decides for the members that join it.
var (
	advertType        = state.TypeID(advertName)
	participationType = state.TypeID("hearsay.clusterstate.v1.Participation")
	placementType     = state.TypeID("hearsay.v1.PlacementState")
)

// These numbers come from the schemas of those types. A node reads the fields by number so that it links no generated code of
// the libraries. TestNumbersMatchTheSchemas pins them.
const (
	participationStorage = 4
	storageMemory        = 1
	statePlacements      = 1
	mapValue             = 2
	settingsRule         = 1
	settingsReady        = 6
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
		isNews := change.Type != placementType || !k.hasSeenStoredData // a placement takes time to read
		if !isNews || !announcesStoredData(change) {
			return
		}
		switch change.Type {
		case advertType:
			m.storedData.hasSeenQuorum.Store(true)
		case participationType:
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
				stores = stores || announcesStoredData(&change)
			}
		}
		return nil
	})
	return stores || err != nil
}

// SetKeepsState sets whether the node's file has cluster state that no other member has saved. The announcement of a leave says
// so. It waits for the loop. m may be nil, as for a mock.
func (m *Machine) SetKeepsState(on bool) {
	if m == nil {
		return
	}
	_ = m.driver.Do(context.Background(), func(membership.Instant) error { // a node that has ended announces nothing
		private.Of(m.Coordinator).SetKeepsState(on)
		return nil
	})
}

// LeftWithState reports whether a view shows a member that has announced that.
func (m *Machine) LeftWithState(view *membership.View, id string) bool {
	return private.Of(m.Coordinator).LeftWithState(view, id)
}

// announcesStoredData reports whether a change is from a quorum, from cluster state in a file, or from shards with data.
func announcesStoredData(change *state.Change) bool {
	if len(change.Value) == 0 {
		return false
	}
	switch change.Type {
	case advertType:
		return true
	case participationType:
		isInMemory := bytes.Equal(change.Value, []byte{participationStorage << 3, storageMemory})
		return change.Field == participationStorage && !isInMemory
	case placementType:
		settings := layout.Find(change.Value, statePlacements, mapValue)
		isReadingDisk := layout.Find(settings, settingsRule) == nil
		return isReadingDisk || len(layout.Find(settings, settingsReady)) > 0
	}
	return false
}
