package inside

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// This file declares the private ways into package clusterstate, which implements them in store_private.go and Open. They
// are in an internal package so that this module can use them without adding to the public API.

// Store has the hidden methods of a *clusterstate.Store. Get it with private.Of(store). The embedded interface serves the
// admin API.
type Store interface {
	fieldstore.Store
	fieldstore.Gatherer
	// Fingerprint returns a hash that is equal for stores that have seen the same writes. isOpen is false once the store
	// has shut down.
	Fingerprint() (fingerprint uint64, isOpen bool)
	// WaitUntilKept is Wait, but also takes 0 members: it then waits until the writes are in the store's file, or on another
	// member if it has none.
	WaitUntilKept(ctx context.Context, members int) error
	// PreferMemory lowers Config.Memory as soon as the store is loaded. If the state is already larger then, the limit stays, and
	// onTooLarge is called.
	PreferMemory(bytes int, onTooLarge func())
}

// Options are the hidden settings of a clusterstate.Config. Give them with private.Set(&config, options).
type Options struct {
	// File stands in for the file that Config.File names, for clusterstatetest.
	File *logfile.Memory
	// WriteRefusal is nil, or the error of every local write. The store still replicates those of other members.
	WriteRefusal error
	// Detached replaces the node, for lawtest.
	Detached *Detached
}

// Detached describes a store without a node. clusterstate.Open then ignores its node, cannot fail, and returns a store that
// replicates nothing. Its fields can be read and written, but not watched.
type Detached struct {
	// Ledger holds the store's data, so that the test can merge stores directly.
	Ledger *ledger.Ledger
	// Clock is the store's wall clock.
	Clock func() time.Time
}
