package placement

import (
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// lease decides which shards this member holds, while the table says which it should hold. Each Stage has one
// implementation. Callers hold Shards.mu, except for begin, fence, hasMajority and problem.
type lease interface {
	// begin makes the member acquire shards from now on.
	begin()
	// fence returns the token of a shard that no other member holds at this instant, or 0. It does not allocate.
	fence(shard int) uint64
	// hasMajority reports whether this member is on the side of a partition that takes over.
	hasMajority() bool
	// problem says why the member can hold nothing, with the remedy, or returns "".
	problem() string

	// review acquires and gives up shards after a change.
	review()
	// release, take and promise implement the methods of Shards, for valid arguments.
	release(shard int, to string) (fence uint64)
	take(shard int, fence uint64)
	promise(shard int) (fence uint64, d time.Duration)
	// endPromises refuses further promises, and returns the time in which the earlier ones run out.
	endPromises() time.Duration
	// heldCount returns the number of shards that the member held in the last review.
	heldCount() int
	// describe adds what other members must know to the entry that this one publishes.
	describe(*hearsayv1.PlacementSettings)
	// resign is the last step before the node announces its leave.
	resign()
	// close gives up all shards.
	close()
}

// openLease returns the lease for the stage of the placement.
func (s *Shards) openLease() (lease, error) {
	if s.config.stage() == StageGossip {
		return gossipLease{s}, nil
	}
	q, err := openQuorumLease(s)
	if err != nil {
		return nil, err
	}
	s.quorum = q
	if s.config.stage() == StageBoth {
		return &bothLeases{s: s, gossip: gossipLease{s}, quorum: q}, nil
	}
	return q, nil
}

// review lets the lease follow a change. The caller holds mu.
func (s *Shards) review() {
	if !s.isClosed {
		s.lease.review()
	}
}

// reviewAfter calls do after a time, and then review.
func (s *Shards) reviewAfter(d time.Duration, do func()) {
	s.node.After(d, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		do()
		s.review()
	})
}
