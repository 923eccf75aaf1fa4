package placement

import (
	"context"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/legacy"
)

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
func (s *Shards) Follow() (next func() (Change, bool)) { return s.follow().next }
