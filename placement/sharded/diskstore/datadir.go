package diskstore

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// This file finds the place of a store from its node, so that one start function serves real and simulated nodes.

const (
	// storesName is the directory in a node's data directory that has one directory for each store.
	storesName = "maps"
	// maxNameBytes is the longest name that common file systems allow.
	maxNameBytes = 255
)

// OpenIn opens or creates the store maps/NAME in the node's data directory, hearsay.Config.DataDir. It fails if the node has
// none, if name is not the name of a single directory, and for the reasons of [Open]. Close the store after the node has stopped.
//
// On a node of package sim, the store is on the node's simulated disk, and uses no real file. Its commits survive a restart.
// The end of the process closes it and drops the uncommitted writes, so Close is allowed but not needed.
func OpenIn(node hearsay.AnyNode, name string) (*Store, error) {
	if !isDirectoryName(name) {
		return nil, fmt.Errorf(`diskstore: %.300q is not the name of a single directory: give 1 to %d bytes without slashes, `+
			`such as "sessions"`, name, maxNameBytes)
	}
	runtime := nodeapi.Of(node)
	isSimulated := runtime.SimulatedDisk != nil
	dataDir := cmp.Or(runtime.DataDir, runtime.SimulatedDataDir)
	if dataDir == "" {
		remedy := "set data_dir (hearsay.Config.DataDir) to a directory that outlasts a restart"
		if isSimulated {
			remedy = `let sim.Options.Config return hearsay.Config{DataDir: "data"}`
		}
		return nil, fmt.Errorf("diskstore: the node has no data directory for the store %q: %s", name, remedy)
	}
	dir := filepath.Join(dataDir, storesName, name)
	if isSimulated {
		return openSimulated(runtime, dir)
	}
	return Open(dir)
}

// isDirectoryName reports whether name is one element of a path. It refuses the separators of all systems.
func isDirectoryName(name string) bool {
	if name == "." || len(name) > maxNameBytes || strings.ContainsAny(name, "/\\\x00") {
		return false
	}
	return filepath.IsLocal(name) // not empty, "..", or a device of Windows
}
