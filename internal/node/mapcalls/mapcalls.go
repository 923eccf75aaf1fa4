package mapcalls

import (
	"errors"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/wire"
)

// The methods. Each takes a mapsv1.Request, and returns a mapsv1.Response. All but List need Name and SchemaHash.
const (
	// List returns Maps.
	List = methods.PrivatePrefix + "maps/list"
	// Schema takes Offset, and returns Schema.
	Schema = methods.PrivatePrefix + "maps/schema"
	// Get takes Key, and returns one record or none.
	Get = methods.PrivatePrefix + "maps/get"
	// Scan takes Shard and the least Key, and returns Records and Next. It is for members of release 0.6, which lack Range.
	Scan = methods.PrivatePrefix + "maps/scan"
	// Put takes Records, writes them in any order, and returns Written.
	Put = methods.PrivatePrefix + "maps/put"
	// Delete takes Key.
	Delete = methods.PrivatePrefix + "maps/delete"

	// Release 0.6 lacks the methods below.

	// Range takes Prefix, the least Key, Limit and Shards, and returns Records in order, and Next.
	Range = methods.PrivatePrefix + "maps/range"
	// PutIf takes one record and IfVersion, and returns Written and Version.
	PutIf = methods.PrivatePrefix + "maps/put-if"
	// DeleteIf takes Key and IfVersion.
	DeleteIf = methods.PrivatePrefix + "maps/delete-if"
	// Poll takes Poll, and returns Changes.
	Poll = methods.PrivatePrefix + "maps/poll"
)

// Restore is the method of each member that was started for a restore. It takes nothing, and returns RestoreDone once the restore is.
const (
	Restore     = methods.PrivatePrefix + "maps/restore"
	RestoreDone = "done"
)

// ErrTooOld is the cause of a request's failure at a member of release 0.6.
var ErrTooOld = errors.New("a member runs the map with release 0.6, which cannot do this: upgrade it")

// The codes of a handler's error. Only CodeUnconfirmed allows that something was written.
const (
	// CodeNotRunning: the member does not run the map with this schema any more. Another member may.
	CodeNotRunning = 1
	// CodeUnconfirmed: some or all of the writes may take effect.
	CodeUnconfirmed = 2
	// CodeConflict: the key has another version.
	CodeConflict = 3
)

// The limits of a map.
const (
	MaxKeyBytes   = 2 << 10
	MaxValueBytes = 250 << 10
	MaxShards     = 1 << 20
)

// MaxPositions limits the shards of a poll, so that their positions fit into its answer beside the largest value.
const MaxPositions = 100

// Limits bound the decoding of a request or response.
var Limits = wire.Limits{Memory: 2 << 20, Items: 4096}
