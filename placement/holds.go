package placement

// This file has the methods with which an application checks and hands over leases. They validate their arguments, and
// leave the decisions to the lease (lease.go). "Fence" is short for fencing token.

// maxFence is above all valid fencing tokens. Databases store them as signed numbers.
const maxFence = 1 << 62

// HasLeases reports whether the placement has Config.Quorum. If not, it has owners, but no leaseholders.
func (s *Shards) HasLeases() bool { return s.lease != nil }

// Holds reports whether this node holds the lease on a key's shard. At most one member does at any time, even across
// pauses and partitions, under the assumptions in docs/reference/placement-guarantees.md. A process can still be
// paused between the check and its next action; Shards.Fence protects against that.
//
// Only a placement with Config.Quorum has leases. Without it, the first call of Holds, HoldsShard, Fence, Promise, Release or
// Take on a member raises the finding "lease_without_quorum".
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
	if !s.isShard(shard) {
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

func (s *Shards) isShard(shard int) bool { return shard >= 0 && shard < s.config.Shards }

// Release gives up this node's lease in favour of another owner, and returns the fencing token. With Config.Handover, a member
// that is no longer the first owner keeps its successor waiting for up to three probe intervals, in which it can send its last
// writes. Release ends that wait. Do not modify the shard's data after calling it.
//
// Release returns 0 if this node does not hold the lease. It still returns the token for a few seconds after another
// member has become the first owner, so you can call it in response to a Change, and retry it for the same owner. If
// this node is still the first owner after that period, it reacquires the lease.
func (s *Shards) Release(shard int, to string) (fence uint64) {
	if s.lease == nil {
		s.noteLeaseIsWanted()
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	isOtherMember := to != "" && to != s.self
	if s.isClosed || !s.isShard(shard) || !isOtherMember {
		return 0
	}
	return s.lease.release(shard, to)
}

// Take accepts the token that Release returned on the previous leaseholder. Release is enough to pass a lease on. Take only lets
// a node that has itself released the shard within the last few seconds acquire it again at once. A late call is harmless.
func (s *Shards) Take(shard int, fence uint64) {
	if s.lease == nil {
		s.noteLeaseIsWanted()
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if e, ok := s.lease.ended[shard]; ok && fence > e.fence && fence < maxFence && !s.isClosed {
		delete(s.lease.ended, shard)
		s.lease.reviewReleases()
	}
}
