package placement

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// bothLeases is the lease of StageBoth. A holder needs the gossip lease and the lock, so it excludes members at either
// neighbouring stage. It acquires a shard in three steps, which keep tokens rising whatever the clocks say:
//
//  1. It takes the gossip lease, whose token is above those of earlier holders at StageGossip.
//  2. It gets the lock with a greater token, and will use that. Later holders of the lock get greater ones still.
//  3. It publishes that token, and waits as for a claim until all members know it. So later holders at StageGossip exceed it.
type bothLeases struct {
	s      *Shards
	gossip gossipLease
	quorum *quorumLease
	// knownFence is the greatest published token that all members know, and spreadFence the greatest that is on its way.
	knownFence  atomic.Uint64
	spreadFence uint64
}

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

func (b *bothLeases) isKnown(fence uint64) bool { return fence < b.knownFence.Load() }

func (b *bothLeases) hasMajority() bool { return b.gossip.hasMajority() && b.quorum.hasMajority() }

func (b *bothLeases) problem() string { return cmp.Or(b.quorum.problem(), b.gossip.problem()) }

func (b *bothLeases) review() {
	r, q := b.s.reviewer, b.quorum
	if r == nil {
		return
	}
	b.gossip.review()
	q.locks.RaiseFloor(r.greatestFence)
	q.pursue(r.held)
	greatestHeld := b.dropOutdated()
	b.shareFences()
	q.announce()
	if greatestHeld >= max(b.spreadFence, 1) && !b.s.isUnpublished {
		b.spread(q.greatestFence)
	}
}

// dropOutdated asks anew for the locks that are older than the gossip lease: a member at StageGossip may have held their
// shards in between. It returns the greatest token of the others.
func (b *bothLeases) dropOutdated() (greatest uint64) {
	q := b.quorum
	for at := range q.held {
		for shard := range shardsIn(at, q.held[at]) {
			if fence := q.taken[shard].Load(); fence > b.s.reviewer.taken[shard].Load() {
				greatest = max(greatest, fence)
				continue
			}
			q.setFence(shard, 0)
			if !q.promises.shards.has(shard) {
				q.locks.Drop(shard)
			}
		}
	}
	q.scheduleExpiry()
	return greatest
}

// shareFences gives both leases the greatest known token. Each member publishes it, so it outlasts the restart of its holder.
func (b *bothLeases) shareFences() {
	r := b.s.reviewer
	b.quorum.raiseFence(r.greatestFence)
	r.greatestFence = b.quorum.greatestFence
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

func (b *bothLeases) release(shard int, to string) uint64 {
	offer, fence := b.gossip.release(shard, to), b.quorum.release(shard, to)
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

func (b *bothLeases) resign() { b.quorum.resign() }

func (b *bothLeases) close() { b.quorum.close() }
