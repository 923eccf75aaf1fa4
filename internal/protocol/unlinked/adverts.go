package unlinked

import (
	"bytes"

	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/state"
)

// The types of member state in which libraries publish their adverts.
var (
	QuorumAdvertType       = state.TypeID("hearsay.quorum.v1.Advert")
	ClusterStateAdvertType = state.TypeID("hearsay.clusterstate.v1.Participation")
	PlacementAdvertType    = state.TypeID("hearsay.v1.PlacementState")
)

// Each number is named after its message and field.
const (
	participationStorage = 4
	storageMemory        = 1
	statePlacements      = 1
	mapValue             = 2
	settingsRule         = 1
	settingsReady        = 6
)

// ShowsStoredData reports whether a change is from a quorum, from cluster state in a file, or from shards with data.
func ShowsStoredData(change *state.Change) bool {
	if len(change.Value) == 0 {
		return false
	}
	switch change.Type {
	case QuorumAdvertType:
		return true
	case ClusterStateAdvertType:
		isInMemory := bytes.Equal(change.Value, []byte{participationStorage << 3, storageMemory})
		return change.Field == participationStorage && !isInMemory
	case PlacementAdvertType:
		settings := layout.Find(change.Value, statePlacements, mapValue)
		isReadingDisk := layout.Find(settings, settingsRule) == nil
		return isReadingDisk || len(layout.Find(settings, settingsReady)) > 0
	}
	return false
}
