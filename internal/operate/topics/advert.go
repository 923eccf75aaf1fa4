package topics

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// Subscribers get a notice of a publisher's crash only if the cluster knows that it publishes. This file lets the agent announce
// that at its start, and lets the admin API find out whether the advert has arrived.

// Advertise advertises that a member publishes. It does not wait for other members.
func Advertise(node hearsay.AnyNode) error { return inside.Advertise(node) }

// AwaitAdvertSpread reports whether all live members know that a node publishes. The node must have a publisher. It waits for them
// until ctx ends, or until patience has passed since its first call.
func AwaitAdvertSpread(ctx context.Context, node hearsay.AnyNode, patience time.Duration) bool {
	return inside.AwaitAdvertSpread(ctx, node, patience)
}
