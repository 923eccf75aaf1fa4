package placement

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/placement/internal/shardset"
)

// bothLeases is the lease of StageBoth. A holder needs the gossip lease and the lock, so it excludes members at either
// neighbouring stage. It acquires a shard in three steps, which keep tokens rising whatever the clocks say:
//
//  1. It takes the gossip lease, whose token is above those of earlier holders at StageGossip.
//  2. It gets the lock with a greater token, and will use that. Later holders of the lock get greater ones still.
//  3. It publishes that token, and waits until all members know it. So later holders at StageGossip exceed it.
//
// lease.go documents the methods. "Fence" is short for fencing token.
type bothLeases struct {
	// groupLink is quorum, because only the quorum lease has a session.
	groupLink
	s *Shards
	// gossip decides for which shards the member asks the quorum (step 1).
	gossip *gossipLease
	// quorum has the locks, whose tokens the application gets (step 2).
	quorum *quorumLease
	// knownFence is the greatest published token that all members know. Only locks with lower tokens count as held (step
	// 3).
	knownFence atomic.Uint64
	// spreadFence is the greatest token for which spread has been called. Shards.mu protects it.
	spreadFence uint64
}

func (b *bothLeases) start() { b.begin() }

func (b *bothLeases) begin() {
	b.gossip.begin()
	b.quorum.begin()
}

func (b *bothLeases) fence(shard int) uint64 {
	fence := b.quorum.fence(shard)
	if fence == 0 || !b.isKnown(fence) {
		return 0
	}
	if floor := b.gossip.fence(shard); floor == 0 || floor >= fence {
		return 0
	}
	return fence
}

// isKnown reports whether all members know a token above fence.
func (b *bothLeases) isKnown(fence uint64) bool { return fence < b.knownFence.Load() }

func (b *bothLeases) takenFence(shard int) (fence uint64, isValid bool) {
	fence = b.fence(shard)
	return fence, fence != 0
}

func (b *bothLeases) isInContact() bool { return b.gossip.isInContact() }

func (b *bothLeases) allowsChangeOfCopies() bool { return false }

func (b *bothLeases) findings() leaseFindings { return b.gossip.findings() }

// followMembers reviews both leases, because the gossip lease goes through Shards.review.
func (b *bothLeases) followMembers(changes inputChanges) bool { return b.gossip.followMembers(changes) }

func (b *bothLeases) hasMajority() bool { return b.gossip.hasMajority() && b.quorum.hasMajority() }

func (b *bothLeases) problem() string { return cmp.Or(b.quorum.problem(), b.gossip.problem()) }

// review advances each shard through the three steps.
func (b *bothLeases) review() {
	r, q := b.gossip.reviewer, b.quorum
	if r == nil {
		return
	}
	b.gossip.review()
	q.locks.RaiseFloor(r.GreatestFence)
	q.requestLocks(r.Held)
	greatestHeld := b.dropOutdated()
	b.shareFences()
	q.publishChanges()
	// Step 3 is due if a held lock has a token that no call of spread covers. It must wait until the entry is published.
	if greatestHeld >= max(b.spreadFence, 1) && !b.s.isUnpublished {
		b.spread(q.greatestFence)
	}
}

// dropOutdated gives up each lock whose token is not above the shard's token in the gossip lease, so that the quorum
// grants it anew. Such a lock is older than the gossip lease, and a member at StageGossip may have held the shard in
// between. dropOutdated returns the greatest token of the locks that remain.
func (b *bothLeases) dropOutdated() (greatest uint64) {
	q := b.quorum
	for at := range q.held {
		for shard := range shardset.InWord(at, q.held[at]) {
			if fence := q.taken[shard].Load(); fence > b.gossip.reviewer.Token(shard) {
				greatest = max(greatest, fence)
				continue
			}
			q.setFence(shard, 0)
			if !q.promises.shards.Has(shard) {
				q.locks.Drop(shard)
			}
		}
	}
	q.scheduleExpiry()
	return greatest
}

// shareFences gives both leases the greatest known token. Each member publishes it, so it outlasts the restart of its holder.
func (b *bothLeases) shareFences() {
	r := b.gossip.reviewer
	b.quorum.raiseFence(r.GreatestFence)
	r.GreatestFence = b.quorum.greatestFence
}

// spread starts to wait until all members have acknowledged a published token, or Contact.Lag has passed.
func (b *bothLeases) spread(fence uint64) {
	s := b.s
	b.spreadFence = fence
	s.node.Go(func() {
		ctx, cancel := s.node.WithTimeout(context.Background(), s.node.Contact().Lag)
		defer cancel()
		if _, err := s.node.WaitConverged(ctx); err != nil && ctx.Err() == nil {
			return // the node has ended
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		b.knownFence.Store(max(b.knownFence.Load(), fence))
		b.quorum.hasHeldChanged = true
		s.review()
	})
}

// release releases the shard in both leases. It returns the lock's token, which also serves as the token of the gossip
// lease in the successor's Take. So it returns 0 unless the gossip lease allows the handover, and has the lower token.
func (b *bothLeases) release(shard int, to string) uint64 {
	offer := b.gossip.release(shard, to)
	fence := b.quorum.release(shard, to)
	if offer == 0 || fence <= offer {
		return 0
	}
	return fence
}

func (b *bothLeases) take(shard int, fence uint64) {
	b.quorum.take(shard, fence)
	b.gossip.take(shard, fence)
}

func (b *bothLeases) promise(shard int) (fence uint64, d time.Duration) {
	_, assured := b.gossip.promise(shard)
	fence, d = b.quorum.promise(shard)
	if assured == 0 || fence != b.fence(shard) {
		return 0, 0
	}
	return fence, min(d, assured)
}

func (b *bothLeases) endPromises() time.Duration {
	return max(b.gossip.endPromises(), b.quorum.endPromises())
}

func (b *bothLeases) heldCount() int { return min(b.gossip.heldCount(), b.quorum.heldCount()) }

func (b *bothLeases) describe(p *hearsayv1.PlacementSettings) {
	b.gossip.describe(p)
	b.quorum.describe(p)
	p.Stage = hearsayv1.PlacementStageBoth
}
