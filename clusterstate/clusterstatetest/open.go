package clusterstatetest

import (
	"runtime"
	"sync"
	"weak"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/inside"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/logfile"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Open is clusterstate.Open for a simulated node. It writes to no disk: config.File names a file in the memory of the
// node, which its next process finds again. As with a real file, a crash loses the changes of up to a second, unless
// Store.Wait has confirmed them. To simulate the loss of a disk, give the next process another name.
func Open(n *sim.Node, config clusterstate.Config) (*clusterstate.Store, error) {
	store, err := inside.Open(n, config, fileOf(n, config.File))
	return store.(*clusterstate.Store), err
}

// place is the name of a file on a node. It does not keep the simulation in memory.
type place struct {
	node weak.Pointer[sim.Node]
	name string
}

// files has a *logfile.Memory for each place.
var files sync.Map

func fileOf(n *sim.Node, name string) *logfile.Memory {
	at := place{weak.Make(n), name}
	file, isKnown := files.LoadOrStore(at, new(logfile.Memory))
	if !isKnown {
		runtime.AddCleanup(n, func(at place) { files.Delete(at) }, at)
	}
	return file.(*logfile.Memory)
}

// Equal returns a condition for Cluster.Until. It holds if the open stores of all running nodes are loaded, and have seen the
// same writes.
func Equal(cluster *sim.Cluster) func() bool {
	return func() bool {
		var first uint64
		hasFirst := false
		for _, n := range cluster.Nodes() {
			if !n.Running() {
				continue
			}
			fingerprint, isLoaded, ok := inside.Fingerprint(n)
			if !ok {
				continue
			}
			if !isLoaded || hasFirst && fingerprint != first {
				return false
			}
			first, hasFirst = fingerprint, true
		}
		return true
	}
}
