package placement

import (
	"context"
	"time"
)

// Promise grants a lease to a service in another process. If this node holds the shard, it returns the fencing token
// and a duration, at most half a probe interval, during which no other member will. Otherwise both are 0. The
// service must measure the duration from before it sent its request.
//
// A promise delays a handover, Close and the node's Leave by up to 5/8 of a probe interval. The program must also
// wait that long before starting its node: the previous process may have crashed with a promise outstanding, and
// members running release 0.3 or earlier take over its shards as soon as they see the new one.
func (s *Shards) Promise(shard int) (fence uint64, d time.Duration) {
	if s.Fence(shard) == 0 {
		return 0, 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r, contact := s.reviewer, s.node.Contact()
	if fence = r.taken[shard].Load(); fence == 0 || r.promises.haveEnded || contact.Assured == 0 || contact.Lapses != r.lapses.Load() {
		return 0, 0
	}
	r.promises.add(shard, contact.Assured)
	return fence, contact.Assured
}

// promises has the shards for which a result of Promise may still be valid. This member keeps their claims, so no other
// one takes them while it sees this process as live (rule 3 of custody). Contact.Assured covers a death.
type promises struct {
	shards bitset
	// endedIn has those that this member no longer holds, each with the review that found it.
	endedIn map[int]int
	// lifetime is the time after which each promise has run out.
	lifetime time.Duration
	// haveEnded: Close or Leave has begun, so there are no new ones.
	haveEnded bool
}

func (p *promises) add(shard int, d time.Duration) {
	p.shards.add(shard)
	delete(p.endedIn, shard)
	p.lifetime = max(p.lifetime, d*5/4) // a quarter more, because clocks drift
}

// noteEnded finds the promised shards that this member has stopped holding, and reports whether there are new ones.
func (p *promises) noteEnded(held bitset, review int) (hasNew bool) {
	for at := range p.shards {
		for shard := range shardsIn(at, p.shards[at]&^held[at]) {
			if p.endedIn[shard] == 0 {
				p.endedIn[shard], hasNew = review, true
			}
		}
	}
	return hasNew
}

// expire is called when the lifetime has passed since a review.
func (p *promises) expire(review int) {
	for shard, endedIn := range p.endedIn { // the order does not matter
		if endedIn == review {
			p.shards.remove(shard)
			delete(p.endedIn, shard)
		}
	}
}

// endPromises makes Promise return 0, and waits until its earlier results have run out, or the node has ended.
func (s *Shards) endPromises() {
	wait := time.Duration(0)
	s.mu.Lock()
	if r := s.reviewer; r != nil && !s.isClosed {
		if r.promises.haveEnded = true; r.promises.shards.count() > 0 {
			wait = r.promises.lifetime
		}
	}
	s.mu.Unlock()
	if wait > 0 && s.node.Err() == nil {
		over := make(chan struct{})
		s.node.After(wait, func() { close(over) })
		_ = s.node.WaitSignal(context.Background(), over) // an error is the end of the node
	}
}
