package topics

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// Subscribers get a notice of a publisher's crash only if the cluster knows that it publishes. This file lets the agent announce
// that at its start, and lets the admin API find out whether the advert has arrived.

// The first messages of a process wait for its advert. The time grows with the cluster, because each member is asked.
const (
	patiencePerMember = 15 * time.Millisecond
	minPatience       = time.Second
	maxPatience       = 3 * time.Second
)

// Advertise advertises that a member publishes. It does not wait for other members.
func Advertise(node hearsay.AnyNode) error { return inside.Advertise(node) }

// AwaitAdvertSpread reports whether all live members know that a node publishes. The node must have a publisher. It waits for them
// until ctx ends, and for at most maxPatience after its first call.
func AwaitAdvertSpread(ctx context.Context, node hearsay.AnyNode) bool {
	patience := time.Duration(node.View().Len()) * patiencePerMember
	return inside.AwaitAdvertSpread(ctx, node, min(max(patience, minPatience), maxPatience))
}
