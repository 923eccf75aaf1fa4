package placement

import "time"

// This file has the methods with which an application checks and hands over leases. They validate their arguments, and
// leave the decisions to the lease (lease.go). "Fence" is short for fencing token.

// maxFence is above all valid fencing tokens. Databases store them as signed numbers.
const maxFence = 1 << 62

// Holds reports whether this node holds the lease on a key's shard. At most one member does at any time, even across
// pauses and partitions, under the assumptions in docs/reference/placement-guarantees.md. A process can still be
// paused between the check and its next action; Shards.Fence protects against that.
//
// With Config.Quorum, a member acquires leases from Start on. Without it, the lease is best effort, and starts with the
// first call to Holds, HoldsShard, Fence or Take, so the first result is always false.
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
// The token increases whenever the leaseholder changes. Without Config.Quorum, a crash or partition can lose the
// previous token. The next one then comes from the wall clock, so keep clock skew below the failover time.
func (s *Shards) Fence(shard int) uint64 {
	if !s.isShard(shard) {
		return 0
	}
	return s.fence(s.Table(), shard)
}

// fence returns the token of a shard if this member has its lease and is also its first owner in t, and otherwise 0.
func (s *Shards) fence(t *Table, shard int) uint64 {
	fence := s.leaseSource.fence(shard)
	owners := t.owners[shard]
	if !isFirstOwner(s.self, owners) {
		return 0
	}
	return fence
}

func (s *Shards) isShard(shard int) bool { return shard >= 0 && shard < s.config.Shards }

// Release gives up this node's lease in favour of another owner, and returns the fencing token. Send the token to
// that owner, which passes it to Take to skip the usual wait. Do not modify the shard's data after calling Release.
//
// Release returns 0 if this node does not hold the lease. It still returns the token for a few seconds after another
// member has become the first owner, so you can call it in response to a Change, and retry it for the same owner. If
// this node is still the first owner after that period, it reacquires the lease.
//
// With the gossip lease, Release also returns 0 if this node acquired it without Take, within 5 seconds after another member
// held it or this node released it. The lease is given up anyway, and the other owner acquires it after the usual wait.
func (s *Shards) Release(shard int, to string) (fence uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isOtherMember := to != "" && to != s.self
	if s.isClosed || !s.isShard(shard) || !isOtherMember {
		return 0
	}
	return s.leaseSource.release(shard, to)
}

// Take accepts a lease, given the token that Release returned on the previous leaseholder. The lease starts once
// this node is the first owner and has learned of the release. Call Take within a second of Release or not at all:
// any later, another member may have held the lease in between. With Config.Quorum alone, Release is enough to pass the
// lease on, and a late Take is harmless.
func (s *Shards) Take(shard int, fence uint64) {
	if !s.isShard(shard) || fence == 0 || fence >= maxFence {
		return
	}
	s.leaseSource.begin()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isClosed {
		s.leaseSource.take(shard, fence)
	}
}

// clockFence returns the least fencing token that may be issued at now. Deriving it from the wall clock keeps tokens
// rising even if all members that knew the last token have crashed.
func clockFence(now time.Time) uint64 { return uint64(max(now.UnixMilli(), 1)) }
