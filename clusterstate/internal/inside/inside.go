package inside

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// Store is what private.Of returns for a *clusterstate.Store.
type Store interface {
	typedstate.Store
	// Fingerprint returns a hash of all that the store has seen.
	Fingerprint() (fingerprint uint64, isOpen bool)
	// PreferMemory lowers Config.Memory as soon as the store is loaded. If the state is already larger then, the limit stays, and
	// onTooLarge is called.
	PreferMemory(bytes int, onTooLarge func())
}

// WithFile is a node for which clusterstate.Open keeps Config.File in memory.
type WithFile struct {
	hearsay.AnyNode
	File *logfile.Memory
}

// OpenFile is a logfile.Opener.
func (n WithFile) OpenFile(_ string, header logfile.Header, read logfile.Reader) (logfile.Log, error) {
	return n.File.Open(header, read)
}

// Detached takes the place of a node in clusterstate.Open, which then cannot fail. The handles of the store read and write
// the ledger, and cannot be watched.
type Detached struct {
	hearsay.AnyNode // nil
	Ledger          *ledger.Ledger
	Clock           func() time.Time
}
