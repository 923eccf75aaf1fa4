package placement

import (
	"math/bits"
	"slices"
	"strings"
)

// This file has the part of a Table that depends on where the data is. With Config.Handover, each member publishes the
// shards whose data it has: it is "ready" for them (see ready.go). A newly assigned owner does not become the first owner
// until it is ready.

// ReadySet is a set of shards. Shard i is bit i%8 of byte i/8.
type ReadySet string

// Has reports whether the set contains a shard.
func (r ReadySet) Has(shard int) bool { return shard/8 < len(r) && r[shard/8]>>(shard%8)&1 == 1 }

func (r ReadySet) isEmpty() bool { return strings.Trim(string(r), "\x00") == "" }

// readySize returns the length in bytes of a ReadySet for the given number of shards.
func readySize(shards int) int { return (shards + 7) / 8 }

// isReadyFor reports whether m can serve shard. A member without Config.Handover publishes no set, and is always ready.
func (m *Member) isReadyFor(shard int) bool { return m.Ready == "" || m.Ready.Has(shard) }

// servingOrder returns the IDs of the owners of each shard, in the order in which they serve it. assigned has the owners
// as indexes of members. Ready owners come first. If no owner is ready, another member that still has the data precedes
// them.
func servingOrder(members []Member, assigned [][]int32) [][]string {
	sources := firstReady(members, len(assigned))
	ids := make([][]string, len(assigned))
	total := 0
	for _, owners := range assigned {
		total += len(owners) + 1
	}
	all := make([]string, 0, total) // one allocation for all shards
	for shard, owners := range assigned {
		start := len(all)
		for _, owner := range owners {
			if m := &members[owner]; m.isReadyFor(shard) {
				all = append(all, m.ID)
			}
		}
		if source := sources[shard]; len(all) == start && source >= 0 {
			all = append(all, members[source].ID)
		}
		for _, owner := range owners {
			if m := &members[owner]; !m.isReadyFor(shard) {
				all = append(all, m.ID)
			}
		}
		ids[shard] = all[start:len(all):len(all)]
	}
	return ids
}

// Settled reports whether each shard has owners and does not move: all owners have its data, and
// no other member has it.
func (t *Table) Settled() bool {
	for shard, owners := range t.assigned {
		missing := len(owners)
		for i, m := range t.members {
			isOwner := slices.Contains(owners, int32(i))
			if isOwner && m.isReadyFor(shard) {
				missing--
			} else if m.Ready.Has(shard) {
				return false
			}
		}
		if missing > 0 || len(owners) == 0 {
			return false
		}
	}
	return true
}

// firstReady returns, for each shard, the index of the first member whose ReadySet has it, or -1.
func firstReady(members []Member, shards int) []int32 {
	first := make([]int32, shards)
	for shard := range first {
		first[shard] = -1
	}
	for i, m := range members {
		for at := range min(len(m.Ready), readySize(shards)) {
			for rest := m.Ready[at]; rest != 0; rest &= rest - 1 {
				if shard := 8*at + bits.TrailingZeros8(rest); shard < shards && first[shard] < 0 {
					first[shard] = int32(i)
				}
			}
		}
	}
	return first
}
