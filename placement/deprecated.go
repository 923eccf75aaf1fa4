package placement

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/legacy"
)

// This file keeps the API of earlier releases working.

// Replica has the settings of the placements that each member has opened.
//
//	type Replica struct {
//		*replica.Replica[hearsayv1.PlacementState, hearsayv1.PlacementStateField]
//	}
//
// Deprecated: Start attaches the replica by itself.
type Replica = hearsayv1.PlacementStateReplica

// NewReplica returns the replica for Open and New.
//
// Deprecated: Start attaches the replica by itself.
func NewReplica() *Replica { return hearsayv1.NewPlacementStateReplica() }

// Open is Start for a real node to which the replica is attached. Otherwise the error matches hearsay.ErrNotOpen.
//
// Deprecated: Use Start, which also accepts a simulated node.
func Open(node *hearsay.Node, replica *Replica, config Config) (*Shards, error) {
	if _, err := hearsay.Roster(context.Background(), node, replica); err != nil {
		return nil, fmt.Errorf("placement: %w", errortext.Cause(err))
	}
	return Start(node, config)
}

// Node is the part of a node that New uses. A wrapper of a simulated node must also pass on Now, Go and Await, or the
// placement uses the real clock and goroutines. Without the method Contact, no shard is ever held.
//
// Deprecated: Use hearsay.AnyNode.
type Node interface {
	// ID returns the node ID.
	ID() string
	// Observer reports whether the node is an observer.
	Observer() bool
	// View returns the latest view of the cluster.
	View() *hearsay.View
	// Metadata returns the replica with the roles and labels of all members.
	Metadata() *hearsay.MetadataReplica
	// After calls do once after a time, unless stop is called first.
	After(d time.Duration, do func()) (stop func())
}

// New opens a placement that changes only when the caller calls Update.
//
// Deprecated: Use Start, which accepts real and simulated nodes.
func New(node Node, replica *Replica, config Config) (*Shards, error) {
	return newShards(legacy.Adapt(node), replica, config, nil, func() {})
}

// Follow is Changes without blocking. next returns the next change, or false if there is none yet. Call it from one
// goroutine.
//
// Deprecated: Range over Changes, which also works in a function of a simulated node.
func (s *Shards) Follow() (next func() (Change, bool)) { return s.newChangeCursor().next }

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
