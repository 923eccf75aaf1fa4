package placement

import (
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/legacy"
)

// Stop hands over the node's shards and leaves the cluster. It marks the node unhealthy, and waits until other
// members have taken over and everyone knows it. Keep serving requests and data until it returns:
//
//	ctx, cancel := node.WithTimeout(context.Background(), 20*time.Second)
//	defer cancel()
//	err := shards.Stop(ctx)
//
// Stop does not wait if no other member can take a shard, as when all stop at once. If ctx is done first, it leaves
// anyway, and returns an error that lists the unfinished steps and matches the cause of ctx. If the node had already
// stopped, it returns the reason.
//
// Deprecated: Use hearsay.Node.Drain and then Leave, which cover all placements of the node.
func (s *Shards) Stop(ctx context.Context) error {
	if err := legacy.CheckLeave(s.node); err != nil {
		return fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	err := s.drain(ctx)
	if left := s.node.LeaveAndWait(ctx); left != nil {
		err = errors.Join(err, fmt.Errorf("placement: %w", errortext.Cause(left)))
	}
	return err
}

// drain gives the shards of this node to other members. It returns nil if the node has ended.
func (s *Shards) drain(ctx context.Context) error {
	if err := s.node.SetHealth(hearsay.HealthUnhealthy); err != nil {
		return nil // the node has ended, or is an observer, which owns nothing
	}
	err := s.WaitDrained(ctx)
	if err == nil {
		err = s.waitKnown(ctx)
	}
	if errors.Is(err, hearsay.ErrClosed) {
		return nil
	}
	return err
}

// errAlone ends a wait for other members.
var errAlone = errors.New("no other member can take a shard")

// waitKnown waits until the other members know the owners, or none of them can own a shard any more. An
// isolated node never converges.
func (s *Shards) waitKnown(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.node.Go(func() {
		if s.wait(ctx, "", func(t *Table) bool { return !s.hasSuccessor(t) }) == nil {
			cancel(errAlone)
		}
	})
	if _, err := s.node.WaitConverged(ctx); err != nil && !errors.Is(err, errAlone) {
		return fmt.Errorf("placement: not all members know the new owners: %w", errortext.Cause(err))
	}
	return nil
}
