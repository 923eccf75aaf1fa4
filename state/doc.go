// Package state replicates the state of members field by field. It does not
// know the types of the fields. Generated replicas use it, and nodes without
// the generated code use it to merge and relay state.
//
// A Store holds one member's state on one node. Only the owner writes to its
// own store. All other nodes apply the deltas that they receive, from any
// sender:
//
//	owner := state.NewStore(state.Config{})
//	name := state.Slot{Type: 7, Field: 1}
//	owner.Write([]state.Change{{Slot: name, Value: []byte("a")}}, nil)
//
//	var delta state.Delta
//	cursor := owner.Begin(state.Request{})
//	for owner.Fill(&cursor, 1000, 1000, &delta) {
//		other.Apply(&delta, nil)
//	}
//
// # Versions
//
// A store is a set of slots. A slot is a field of a message or, if the field is a map, one
// entry of it. Each write increments one counter, and the slot gets the count as its
// version. Of two contents of a slot, the one with the greater version wins. Deltas may
// therefore be lost, duplicated and reordered. Overwritten contents are gone: the amount
// of data to send depends on the number of slots, not on the number of writes.
//
// A change is applied as soon as it arrives. The contiguous version is the
// version up to which a store holds every change. A delta names the range of
// versions that it covers completely. If the range begins at or below the
// contiguous version, the contiguous version rises to the end of the range.
// Otherwise versions are missing in between, and the node requests them.
//
// # Tombstones
//
// A removed slot leaves a tombstone, which carries the removal to the other
// nodes. The owner collects old tombstones (CollectTombstones) and raises the
// GC version: up to it, removals are no longer known. A store whose contiguous
// version is below the GC version cannot be updated by changes alone. It
// receives the whole state and drops every slot that no delta has confirmed.
//
// # Limits
//
// A store has a limit in bytes. The owner's writes fail beyond it. Received changes beyond
// it are rejected, and the contiguous version does not pass them.
//
// The package is pure: it has no clock, no lock and no randomness. Equal calls
// give equal stores and equal deltas. A Store is not safe for concurrent use.
// Values that it has returned are never modified.
package state
