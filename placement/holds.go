package placement

// This file has the methods with which an application checks leases. They validate their arguments, and leave the decisions
// to the lease (lease.go). "Fence" is short for fencing token.

// HasLeases reports whether the placement has Config.Quorum. If not, it has owners, but no leaseholders.
func (s *Shards) HasLeases() bool { return s.lease != nil }

// Holds reports whether this node holds the lease on a key's shard. At most one member does at any time, even across
// pauses and partitions, under the assumptions in docs/guides/sharding.md. A process can still be
// paused between the check and its next action; Shards.Fence protects against that.
//
// Only a placement with Config.Quorum has leases. Without it, the first call of Holds, HoldsShard, Fence or Promise
// on a member raises the finding "lease_without_quorum".
//
// Holds does not allocate, and is cheap enough to call on every request.
func (s *Shards) Holds(key []byte) bool {
	t := s.Table()
	return s.fence(t, t.ShardOf(key)) != 0
}

// HoldsShard is like Holds, but takes a shard number.
func (s *Shards) HoldsShard(shard int) bool { return s.Fence(shard) != 0 }

// Fence returns the fencing token of a shard, or 0 if this node does not hold its lease. To guard against a former
// leaseholder, have your storage reject tokens lower than the highest it has seen:
//
//	UPDATE accounts SET balance = $1, fence = $2 WHERE id = $3 AND fence <= $2
//
// The token increases whenever the leaseholder changes.
func (s *Shards) Fence(shard int) uint64 {
	if shard < 0 || shard >= s.config.Shards {
		return 0
	}
	return s.fence(s.Table(), shard)
}

// fence returns the token of a shard if this member has its lease and is also its first owner in t, and otherwise 0.
func (s *Shards) fence(t *Table, shard int) uint64 {
	if s.lease == nil {
		s.noteLeaseIsWanted()
		return 0
	}
	fence := s.lease.fence(shard)
	if !isFirstOwner(s.self, t.owners[shard]) {
		return 0
	}
	return fence
}
