package inside

import (
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/logfile"
)

var (
	// Open is clusterstate.Open with a file in memory. It takes a clusterstate.Config, and returns a *clusterstate.Store.
	Open func(node hearsay.AnyNode, config any, file *logfile.Memory) (store any, err error)
	// Fingerprint returns a hash of all that a *clusterstate.Store has seen.
	Fingerprint func(store any) (fingerprint uint64, isOpen bool)
)
