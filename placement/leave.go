package placement

import (
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
)

// leave is the step of the placement in hearsay.Node.Leave.
func (s *Shards) leave(ctx context.Context) error {
	defer s.resign()
	if !s.hasDataToMove() || s.node.SetHealth(hearsay.HealthUnhealthy) != nil {
		return nil
	}
	if err := s.WaitDrained(ctx); err != nil && !errors.Is(err, hearsay.ErrClosed) {
		return fmt.Errorf("%w: call Drain before Leave, with enough time", err)
	}
	return nil
}

// resign waits for the promises, and then tells the lease that the node is about to leave.
func (s *Shards) resign() {
	s.endPromises()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lease.resign()
}

// hasDataToMove reports whether the service has data for other members. Package sharded has a step of its own for that.
func (s *Shards) hasDataToMove() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.handover != nil && !s.isSharded && !s.isDrained(s.Table())
}
