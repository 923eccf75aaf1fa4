package sharded

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/membership"
)

// steadyNode is a node whose Now follows the monotonic clock, so that a step of the wall clock changes no timeout. Its times
// mean nothing to other processes: see clusterClock for those.
type steadyNode struct {
	hearsay.AnyNode
	clocks func() (membership.Instant, time.Time)
	// origin is the time at which the monotonic clock read 0.
	origin time.Time
}

// withSteadyClock returns a steadyNode, or the node itself if it has no runtime.
func withSteadyClock(node hearsay.AnyNode, runtime *nodecore.Runtime) hearsay.AnyNode {
	if runtime.Clocks == nil {
		return node
	}
	elapsed, wall := runtime.Clocks()
	return &steadyNode{node, runtime.Clocks, wall.Add(-time.Duration(elapsed))}
}

// Now implements hearsay.AnyNode.
func (n *steadyNode) Now() time.Time {
	elapsed, _ := n.clocks()
	return n.origin.Add(time.Duration(elapsed))
}
