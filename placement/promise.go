package placement

import (
	"context"
	"time"
)

// Promise grants a lease to a service in another process. If this node holds the shard, it returns the fencing token
// and a duration, at most half a probe interval, during which no other member will. Otherwise both are 0. The
// service must measure the duration from before it sent its request.
//
// A promise delays a handover, Close and the node's Leave by up to 5/8 of a probe interval.
//
// Without Config.Quorum, the program must also wait that long before starting its node: the previous process may have
// crashed with a promise outstanding, and members running release 0.3 or earlier take over its shards as soon
// as they see the new one.
func (s *Shards) Promise(shard int) (fence uint64, d time.Duration) {
	if s.Fence(shard) == 0 {
		return 0, 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lease.promise(shard)
}

// promises has the shards for which a result of Promise may still be valid. This member keeps their claims, so no other
// one takes them while it sees this process as live (rule 3 of custody). Contact.Assured covers a death.
// With a quorum it keeps their locks, and the rest of the session's lease covers a death.
type promises struct {
	shards bitset
	// endedIn has those that this member no longer holds, each with the review that found it.
	endedIn map[int]int
	// lifetime is the time after which each promise has run out.
	lifetime time.Duration
	// haveEnded: Close or Leave has begun, so there are no new ones.
	haveEnded bool
}

func newPromises(shards int) promises {
	return promises{shards: newBitset(shards), endedIn: map[int]int{}}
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

// end refuses new promises, and returns the time in which the others run out.
func (p *promises) end() time.Duration {
	p.haveEnded = true
	if p.shards.count() == 0 {
		return 0
	}
	return p.lifetime
}

// endPromises makes Promise return 0, and waits until its earlier results have run out, or the node has ended.
func (s *Shards) endPromises() {
	wait := time.Duration(0)
	s.mu.Lock()
	if !s.isClosed {
		wait = s.lease.endPromises()
	}
	s.mu.Unlock()
	if wait > 0 && s.node.Err() == nil {
		over := make(chan struct{})
		s.node.After(wait, func() { close(over) })
		_ = s.node.WaitSignal(context.Background(), over) // an error is the end of the node
	}
}
