package clusterstatetest

import (
	"path/filepath"
	"runtime"
	"sync"
	"weak"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/inside"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Open is clusterstate.Open for a simulated node. config.File names an in-memory file that survives restarts of the
// node. As with a real file, a crash loses up to a second of changes unless Store.Wait has confirmed them. To simulate
// a lost disk, use a different name after the restart.
//
// If config.File is empty and the node has a hearsay.Config.DataDir, the store uses an in-memory file in that
// directory.
func Open(n *sim.Node, config clusterstate.Config) (*clusterstate.Store, error) {
	if dataDir := dataDirOf(n); config.File == "" && dataDir != "" {
		config.File = filepath.Join(dataDir, logfile.DefaultName)
	}
	h := hostOf(n)
	if h.files[config.File] == nil {
		h.files[config.File] = new(logfile.Memory)
	}
	store, err := clusterstate.Open(inside.WithFile{AnyNode: n, File: h.files[config.File]}, config)
	if err != nil {
		return nil, err
	}
	h.store = weak.Make(store)
	h.process = weak.Make(n.Metadata())
	return store, nil
}

// dataDirOf returns Config.DataDir. hearsay.Runtime hides it in a simulation, so that no library writes there.
func dataDirOf(n *sim.Node) string {
	return nodecore.Of(n).SimulatedDataDir
}

// host stands for the machine of a simulated node: it keeps the files when the node's process restarts. Its pointers into
// the simulation are weak, so that the global map hosts does not keep finished simulations in memory.
type host struct {
	// files has the in-memory files by name.
	files map[string]*logfile.Memory
	// store is the store that Open has returned last for the node.
	store weak.Pointer[clusterstate.Store]
	// process identifies the process that opened store. Each restart gives the node a new MetadataReplica, so a different
	// pointer means that store belongs to an earlier process.
	process weak.Pointer[hearsay.MetadataReplica]
}

// hosts has a *host for each weak.Pointer[sim.Node].
var hosts sync.Map

// hostOf returns the host of n, and creates it on first use.
func hostOf(n *sim.Node) *host {
	key := weak.Make(n)
	h, isKnown := hosts.Load(key)
	if !isKnown {
		h = &host{files: make(map[string]*logfile.Memory)}
		hosts.Store(key, h)
		runtime.AddCleanup(n, func(key weak.Pointer[sim.Node]) { hosts.Delete(key) }, key)
	}
	return h.(*host)
}

// Equal returns a condition for Cluster.Until, which is true when all stores created by [Open] are loaded and have
// seen the same writes. It ignores stores that are closed or whose process has exited.
func Equal(cluster *sim.Cluster) func() bool {
	return func() bool {
		var first uint64
		hasFirst := false
		for _, n := range cluster.Nodes() {
			h := hostOf(n)
			store := h.store.Value()
			if store == nil || !n.Running() || h.process.Value() != n.Metadata() {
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
