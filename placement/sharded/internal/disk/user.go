package disk

import (
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// A diskstore.Store with real files must know which simulated process uses it, to release the files after that process's crash.
// Package sharded knows the process but cannot import diskstore, so it tells the store through this file.

// SetUser is the private part of a diskstore.Store. It is nil if the store has no real files.
type SetUser func(process *nodecore.Machine)

// NoteSimulatedUser tells a diskstore.Store, or a store that embeds one, that the process of a simulated node uses it. It does
// nothing for other stores and nodes.
func NoteSimulatedUser(store any, runtime hearsay.Runtime) {
	owner, isDiskStore := store.(private.Owner[SetUser])
	process := private.Of(&runtime) // nil for a mock
	if !isDiskStore || !runtime.Simulated() || process == nil {
		return
	}
	var setUser SetUser
	nodecore.IfImplemented(func() { setUser = private.Of(owner) }) // an observer stores nothing, so its pointer may be nil
	if setUser != nil {
		setUser(process)
	}
}
