package mapcalls

import (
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
	// Scan takes Shard and the least Key, and returns Records and Next.
	Scan = methods.PrivatePrefix + "maps/scan"
	// Put takes Records, writes them in any order, and returns Written.
	Put = methods.PrivatePrefix + "maps/put"
	// Delete takes Key.
	Delete = methods.PrivatePrefix + "maps/delete"
)

// The codes of a handler's error. Only CodeUnconfirmed allows that something was written.
const (
	// CodeNotRunning: the member does not run the map with this schema any more. Another member may.
	CodeNotRunning = 1
	// CodeUnconfirmed: some or all of the writes may take effect.
	CodeUnconfirmed = 2
)

// The limits of a map.
const (
	MaxKeyBytes   = 2 << 10
	MaxValueBytes = 250 << 10
)

// Limits bound the decoding of a request or response.
var Limits = wire.Limits{Memory: 2 << 20, Items: 4096}
