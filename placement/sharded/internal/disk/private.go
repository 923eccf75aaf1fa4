package disk

import (
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// Package sharded cannot import diskstore. What they have to tell each other beyond the public interfaces goes through this file.

// Files is the private part of a diskstore.Store. It is nil if the store has no real files.
type Files interface {
	// SetUser names the simulated process that uses the store, so that the files are released after its crash.
	SetUser(process nodeapi.Host)
	// SkippedUpkeep says why a compaction has failed, and what to do. Both are empty if none has. It never waits for the disk.
	SkippedUpkeep() (problem, remedy string)
	// ExpectCommits promises that a commit follows each Load. The store then need not read a key to learn whether it has changed.
	ExpectCommits()
	// Space measures the store and its volume. It may wait for the disk.
	Space() Space
}

// FilesOf returns the private part of a diskstore.Store, or of a store that embeds one. It returns nil for other stores.
func FilesOf(store any) Files {
	if owner, isDiskStore := store.(private.Owner[Files]); isDiskStore {
		return private.Of(owner)
	}
	return nil
}

// NoteSimulatedUser tells a store with Files that the process of a simulated node uses it. It does nothing for other stores and nodes.
func NoteSimulatedUser(store any, runtime *nodeapi.Runtime) {
	files := FilesOf(store)
	if files != nil && runtime.IsSimulated && runtime.Host != nodeapi.NoHost {
		files.SetUser(runtime.Host)
	}
}
