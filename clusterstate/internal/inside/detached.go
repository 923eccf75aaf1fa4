package inside

import (
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
)

// Detached returns a *clusterstate.Store without a node, whose handles read and write a ledger. They cannot be watched.
var Detached func(l *ledger.Ledger, now func() time.Time) (store any)
