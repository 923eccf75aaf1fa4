package clusterstatetest

import (
	"path/filepath"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/inside"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Open is clusterstate.Open, except that config.File names a file on the node's simulated disk, and not a real file. It
// survives restarts of the node. As with a real file, a crash loses up to a second of changes unless Store.Wait has
// confirmed them. To simulate a lost file, use a different name after the restart.
//
// If config.File is empty, the two functions do the same.
func Open(n *sim.Node, config clusterstate.Config) (*clusterstate.Store, error) {
	if config.File == "" {
		return clusterstate.Open(n, config)
	}
	file := nodeapi.Of(n).SimulatedDisk.File(filepath.Clean(config.File))
	private.Set(&config, inside.Options{File: file})
	return clusterstate.Open(n, config)
}

// Equal returns a condition for Cluster.Until, which is true when all stores from clusterstate.Open or [Open] are loaded and
// have seen the same writes. It ignores stores that are closed or whose process has exited.
func Equal(cluster *sim.Cluster) func() bool {
	return func() bool {
		var first uint64
		hasFirst := false
		for _, n := range cluster.Nodes() {
			store := storeOf(n)
			if store == nil {
				continue
			}
			fingerprint, isOpen := private.Of(store).Fingerprint()
			if !isOpen {
				continue
			}
			differs := hasFirst && fingerprint != first
			if differs || !store.IsLoaded() {
				return false
			}
			first = fingerprint
			hasFirst = true
		}
		return true
	}
}

// storeOf returns the store of the node's running process, or nil. clusterstate.Open registers the pointer to it.
func storeOf(n *sim.Node) *clusterstate.Store {
	if !n.Running() {
		return nil
	}
	current := nodeapi.Library[*atomic.Pointer[clusterstate.Store]](nodeapi.Of(n).Host)
	if current == nil {
		return nil
	}
	return current.Load()
}
