package placement

import (
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/legacy"
)

// Stop ends the node without a gap for its shards. It reports hearsay.HealthUnhealthy, so that the other
// members take them over. It waits until they have done so and all members know it, and leaves the
// cluster. The service must answer and give its data to the others until Stop returns:
//
//	ctx, cancel := node.WithTimeout(context.Background(), 20*time.Second)
//	defer cancel()
//	err := shards.Stop(ctx)
//
// If no other member can take a shard, such as when all members stop at once, Stop leaves without
// waiting. If ctx ends first, Stop leaves, too. Its error then names each step that was not finished, and
// matches the cause of ctx. If the node had already ended, Stop returns the reason, as hearsay.Node.Leave
// does.
//
// Deprecated: Use hearsay.Node.Drain and then Leave, which cover all placements of the node.
func (s *Shards) Stop(ctx context.Context) error {
	if err := legacy.CheckLeave(s.node); err != nil {
		return fmt.Errorf("placement: %w", err)
	}
	err := s.drain(ctx)
	if left := s.node.LeaveAndWait(ctx); left != nil {
		err = errors.Join(err, fmt.Errorf("placement: %w", left))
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
		return fmt.Errorf("placement: not all members know the new owners: %w", err)
	}
	return nil
}
