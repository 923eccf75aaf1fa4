package unlinked

import (
	"bytes"
	"cmp"
	"encoding/binary"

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

// Stored is what the adverts of one member say about its volume.
type Stored struct {
	// HasQuorum: the member has started a quorum, or has one in its data directory.
	HasQuorum bool
	// Quorum is the lineage that it publishes, or else the group in its data directory, or else 0.
	Quorum uint64
	// HasClusterState: it keeps cluster state in a file.
	HasClusterState bool
}

// StoredIn reads the adverts in the state of a member, which may be nil.
func StoredIn(held *state.Store) (stored Stored) {
	if held == nil {
		return stored
	}
	presence, _ := held.Get(state.Slot{Type: QuorumAdvertType, Field: advertPresence})
	storedGroup, _ := held.Get(state.Slot{Type: QuorumAdvertType, Field: advertStoredGroup})
	storage, _ := held.Get(state.Slot{Type: ClusterStateAdvertType, Field: participationStorage})
	group, _ := binary.Uvarint(layout.Find(storedGroup.Value, advertStoredGroup))
	return Stored{
		HasQuorum:       ShowsStoredData(&presence) || ShowsStoredData(&storedGroup),
		Quorum:          cmp.Or(LineageIn(QuorumAdvertType, presence.Value).ID, group),
		HasClusterState: ShowsStoredData(&storage),
	}
}
