package sharded

import (
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
)

// This file makes a stale replica equal to a current one. Merging by version would bring back keys whose tombstones are
// long forgotten. So all keys that may differ are marked in shard.overwritten, the entries of the current replica replace
// them and remove the marks (shard.merge), and prune deletes the keys that are still marked.

// beginOverwrite marks the entries in a scope, so that any version replaces them. They stay until then, so an overwrite
// that breaks off leaves the replica no worse than it was. The caller holds sh.mu.
func (sh *shard) beginOverwrite(s keyindex.Scope) {
	sh.overwritten = map[string]bool{}
	for key := range sh.ByKey { // the order does not matter
		if s.Has(key) {
			sh.overwritten[key] = true
		}
	}
}

// endOverwrite gives up the overwrite of an earlier session or term. The caller has exclusive access.
func (sh *shard) endOverwrite() {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.scope = nil
	sh.overwritten = nil
}

// prune deletes the keys that are still marked, and what is left of a dropped replica. It stops after maxBusy, and must
// then be called again. The caller has exclusive access.
func (sh *shard) prune() (isDone bool, err error) {
	sh.mu.Lock()
	for key := range sh.overwritten { // the order does not matter
		if e := sh.Remove(key); e != nil {
			if sh.garbage == nil {
				sh.garbage = map[string]*keyindex.Entry{}
			}
			sh.garbage[key] = e
		}
	}
	sh.overwritten = nil
	keys := slices.Sorted(maps.Keys(sh.garbage))
	sh.mu.Unlock()
	for end := sh.s.node.Now().Add(maxBusy); len(keys) > 0 && sh.s.node.Now().Before(end); keys = keys[1:] {
		if err := sh.removeGarbage(keys[0]); err != nil {
			return false, err
		}
	}
	return len(keys) == 0, nil
}
