package nodecore

import (
	"bytes"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/data/layout"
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

// watchStoredData tells the coordinator and the state file if any member stores data.
func (m *Machine) watchStoredData() {
	if m.cfg.File == nil {
		return
	}
	k := &m.keeper
	if k.file.HasStoredData {
		private.Of(m.Coordinator).NoteStoredData()
	}
	m.Replicas.OnChange = func(change *state.Change) {
		if !k.hasSeenStoredData && announcesStoredData(change) {
			k.hasSeenStoredData, k.isDue = true, true
			private.Of(m.Coordinator).NoteStoredData()
		}
	}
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
