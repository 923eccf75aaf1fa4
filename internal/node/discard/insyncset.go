package discard

import (
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/data/rawproto"
)

// The Raft leader reports the shards that the quorum has on record, also if no running member has started their service. It
// need not link package sharded, so it reads those records by number. A test of that package pins the numbers.

// PlacementPrefix begins the name of the locks of a placement. Their values are in-sync sets.
const PlacementPrefix = "placement/"

// These come from InSyncSet in members.proto of package sharded.
const (
	setMembers    = 3
	setStorage    = 21
	storageMemory = 1
)

// IsPlacement reports whether the locks with a name are those of a placement.
func IsPlacement(name string) bool { return strings.HasPrefix(name, PlacementPrefix) }

// IsOnVolumes reports whether an encoded in-sync set may have a replica on the volume of one of some members.
func IsOnVolumes(set []byte, members []string) (isOn bool) {
	for at := 0; at < len(set); {
		var field rawproto.Record
		field, at = rawproto.Read(set, at)
		switch {
		case at < 0:
			return true
		case field.Number == setStorage && field.Bits == storageMemory:
			return false
		case field.Number == setMembers && slices.Contains(members, string(field.Bytes)):
			isOn = true
		}
	}
	return isOn
}
