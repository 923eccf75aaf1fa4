package placement

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// Promise grants a lease to a service in another process. If this node holds the shard, it returns the fencing token
// and a duration, at most half a probe interval, during which no other member will. Otherwise both are 0. The
// service must measure the duration from before it sent its request.
//
// A promise delays a handover, Close and the node's Leave by up to 5/8 of a probe interval.
func (s *Shards) Promise(shard int) (fence uint64, d time.Duration) {
	if s.Fence(shard) == 0 {
		return 0, 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.lease
	// Read the lease before the token. In the other order, the lease could belong to a later session than the token.
	d = min(q.service.Remaining(), s.runtime.ProbeInterval()/2)
	fence = q.fence(shard)
	if fence == 0 || d == 0 || q.promises.haveEnded {
		return 0, 0
	}
	q.promises.add(shard, d)
	return fence, d
}

// promises has the shards for which a result of Promise may still be valid. The lease keeps other members off these
// shards even after this member has stopped holding them. A crash is covered too, because no promise is longer than the
// rest of the member's own lease. Shards.mu protects promises.
type promises struct {
	// shards has the promised shards. A shard stays in it until lifetime has passed since the end of its hold.
	shards locks.Bitmap
	// endedIn maps each promised shard that is no longer held to the number of the review (see lease.go) that noticed
	// this.
	endedIn map[int]int
	// reviews is the number of the latest review.
	reviews int
	// lifetime is the length of the longest promise so far, with a margin for clock drift.
	lifetime time.Duration
	// haveEnded is true once Close or Leave has begun. No promises are made after that.
	haveEnded bool
}

func newPromises(shards int) promises {
	return promises{shards: locks.NewBitmap(shards), endedIn: map[int]int{}}
}

func (p *promises) add(shard int, d time.Duration) {
	p.shards.Add(shard)
	delete(p.endedIn, shard)
	p.lifetime = max(p.lifetime, d*5/4) // a quarter more, because clocks drift
}

// keepPromises adds the promised shards to those whose locks the member asks for. It starts a timer for the ones that it has
// stopped holding.
func (q *lease) keepPromises(asked locks.Bitmap) {
	p := &q.promises
	asked.Union(p.shards)
	p.reviews++
	review, hasNew := p.reviews, false
	for shard := range p.shards.All() {
		if !q.held.Has(shard) && p.endedIn[shard] == 0 {
			p.endedIn[shard] = review
			hasNew = true
		}
	}
	if hasNew {
		q.reviewAfter(p.lifetime, func() { p.expire(review) })
	}
}

// expire forgets the shards whose hold ended in review. It is called lifetime later.
func (p *promises) expire(review int) {
	for shard, endedIn := range p.endedIn { // the order does not matter
		if endedIn == review {
			p.shards.Remove(shard)
			delete(p.endedIn, shard)
		}
	}
}

// end refuses new promises, and returns the time in which the others run out.
func (p *promises) end() time.Duration {
	p.haveEnded = true
	if p.shards.IsEmpty() {
		return 0
	}
	return p.lifetime
}

// endPromises makes Promise return 0, and waits until its earlier results have run out, or the node has ended.
func (s *Shards) endPromises() {
	wait := time.Duration(0)
	s.mu.Lock()
	if s.lease != nil && !s.isClosed {
		wait = s.lease.promises.end()
	}
	s.mu.Unlock()
	if wait > 0 && s.node.Err() == nil {
		over := make(chan struct{})
		s.node.After(wait, func() { close(over) })
		_ = s.node.WaitSignal(context.Background(), over) // an error is the end of the node
	}
}
