package placement

import "github.com/hearsay-gossip/hearsay"

// maxFence is above all valid fencing tokens. Databases store them as signed numbers.
const maxFence = 1 << 62

// Holds reports whether this node holds the lease on a key's shard. At most one member does at any time, even across
// pauses and partitions, under the assumptions in docs/reference/placement-guarantees.md. A process can still be
// paused between the check and its next action; Shards.Fence protects against that.
//
// A member only starts acquiring leases on its first call to Holds, HoldsShard, Fence or Take, so the first result
// is always false. Call one of them right after Start.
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
// The token increases whenever the leaseholder changes. If the previous token was lost in a crash or partition, the
// next one comes from the wall clock, so keep clock skew below the failover time.
func (s *Shards) Fence(shard int) uint64 {
	if shard < 0 || shard >= s.config.Shards {
		return 0
	}
	return s.fence(s.Table(), shard)
}

func (s *Shards) fence(t *Table, shard int) uint64 {
	c := s.custody.Load()
	if c == nil {
		s.startHolding()
		return 0
	}
	fence, owners := c.taken[shard].Load(), t.owners[shard]
	if fence == 0 || len(owners) == 0 || owners[0] != s.self {
		return 0
	}
	if !s.isValid(c) {
		return 0
	}
	return fence
}

// isValid reports whether the node is in contact, and has had no lapse since it took its shards.
func (s *Shards) isValid(c *custody) bool {
	contact := s.node.Contact()
	return s.isInContact(contact) && contact.Lapses == c.lapses.Load()
}

// isInContact reports whether the placement may hold shards.
func (s *Shards) isInContact(c hearsay.Contact) bool {
	return c.Majority || c.Live && (s.config.HoldWithoutMajority || s.hasTimedOut(c))
}

// startHolding makes this node take shards from now on.
func (s *Shards) startHolding() {
	if s.node.Observer() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.custody.Load() != nil || s.isClosed {
		return
	}
	c := newCustody(s.config.Shards, s.handover != nil)
	c.greatestFence = clockFence(s.node.Now())
	s.custody.Store(c)
	s.reviewer = &reviewer{custody: c, others: newClaimCounts(s.config.Shards), claimants: map[string]bool{}}
	if err := s.publish(); err != nil { // the size of the state does not change later
		s.reviewer = nil
		s.warn("this member holds no shards, because it cannot publish its claims", "error", err)
		return
	}
	s.handleTerms()
	s.review()
	s.watchContact()
}

// Release gives up this node's lease in favour of another owner, and returns the fencing token. Send the token to
// that owner, which passes it to Take to skip the usual wait. Do not modify the shard's data after calling Release.
//
// Release returns 0 if this node does not hold the lease. It still returns the token for a few seconds after another
// member has become the first owner, so you can call it in response to a Change, and retry it for the same owner. If
// this node is still the first owner after that period, it reacquires the lease.
//
// Release also returns 0 if this node acquired the lease without Take, and another member held it within the last 5
// seconds. The lease is given up anyway, and the other owner acquires it after the usual wait.
func (s *Shards) Release(shard int, to string) (fence uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.reviewer
	if r == nil || s.isClosed || shard < 0 || shard >= s.config.Shards || to == "" || to == s.self || !s.isValid(r.custody) {
		return 0
	}
	fence, hasChanged := r.release(shard, to)
	if hasChanged && !r.isReviewDue { // one review for many calls
		r.isReviewDue = true
		s.reviewAfter(releaseDelay, func() { r.isReviewDue = false })
	}
	return fence
}

// Take accepts a lease, given the token that Release returned on the previous leaseholder. The lease starts once
// this node is the first owner and has learned of the release. Call Take within a second of Release or not at all:
// any later, another member may have held the lease in between.
func (s *Shards) Take(shard int, fence uint64) {
	if shard < 0 || shard >= s.config.Shards || fence == 0 || fence >= maxFence {
		return
	}
	if s.custody.Load() == nil {
		s.startHolding()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reviewer != nil && !s.isClosed {
		s.reviewer.noteRelease(shard, fence)
		s.review()
	}
}
