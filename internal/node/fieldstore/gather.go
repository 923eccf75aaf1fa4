package fieldstore

import (
	"context"
	"io"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
)

// ProbeMethod has no effect. Each member that has had cluster state handles it, in every release.
const ProbeMethod = methods.PrivatePrefix + "clusterstate.v1/Clock"

// Gatherer is a member's replica, for backups and restores.
type Gatherer interface {
	// Gather waits until the replica has all that any running participant had at the call. It returns a function that writes the
	// replica as it is then, like clusterstate.Store.WriteBackup.
	Gather(ctx context.Context) (write func(io.Writer) error, _ error)
}
