package inside

import (
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/logfile"
)

var (
	// Open is clusterstate.Open with a file in memory. It takes a clusterstate.Config, and returns a *clusterstate.Store.
	Open func(node hearsay.AnyNode, config any, file *logfile.Memory) (store any, err error)
	// Fingerprint returns a hash of all that the open store of a node has seen. ok is false if the node has none.
	Fingerprint func(node hearsay.AnyNode) (fingerprint uint64, isLoaded, ok bool)
)
