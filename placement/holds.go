package placement

import "github.com/hearsay-gossip/hearsay"

// maxFence is above all valid fencing tokens. Databases store them as signed numbers.
const maxFence = 1 << 62

// Holds reports whether this node holds the shard of a key. At most one member of a cluster holds a shard
// at any time. So a service that checks Holds before it acts for a key does not compete with another
// member, also after a pause, and on the smaller side of a split.
//
// A process can stop between the check and the act. Shards.Fence protects a resource from that.
//
// The first call of Holds, HoldsShard, Fence or Take turns this on, and returns false. A member then
// takes its shards as soon as no other member can hold them: docs/placement.md has the times. Holds takes
// less than 0.2 µs and does not allocate.
func (s *Shards) Holds(key []byte) bool {
	t := s.Table()
	return s.fence(t, t.ShardOf(key)) != 0
}

// HoldsShard is Holds for the number of a shard.
func (s *Shards) HoldsShard(shard int) bool { return s.Fence(shard) != 0 }

// Fence returns the fencing token of a shard that this node holds, and else 0. A resource that stores the
// greatest token it has seen, and refuses smaller ones, is safe from a holder that acts too late:
//
//	UPDATE accounts SET balance = $1, fence = $2 WHERE id = $3 AND fence <= $2
//
// The token rises with each change of the holder. There is one exception, because no server gives the
// tokens: the new holder has not received the token of the previous one, which crashed or lost contact, and its
// clock is behind by more than the takeover took.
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

// Release ends the hold of this node in favour of another owner, and returns the fencing token. Send it to
// that owner, which passes it to Take. So a shard changes its holder within milliseconds. From now on, the
// service must not change the data of the shard.
//
// The result is 0 if this node does not hold the shard. For a few seconds after another member has become
// the first owner, Release still returns the token. So a service can follow the owners, and then release
// their shards. It can also repeat a call for the same owner. If this node is still the first owner after
// these seconds, it takes the shard again.
//
// The result is also 0 if the shard has had another holder within the last 5 seconds, and this node has got it
// without Take. The hold ends nevertheless, and the other owner takes the shard by itself, within 3 seconds.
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

// Take makes this node hold a shard that its previous holder has released to it, with the result of
// Release. It does so as soon as this node is the first owner and has received that the previous holder
// gave up the shard. Call it within a second of Release, or not at all: later, other members may have held
// the shard since.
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
