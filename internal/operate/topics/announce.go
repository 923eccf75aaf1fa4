package topics

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// Subscribers get a notice of a publisher's crash only if the cluster knows that it publishes. This file lets the agent announce
// that at its start, and lets the admin API find out whether the announcement has arrived.

// The first messages of a process wait for its announcement. The time grows with the cluster, because each member is asked.
const (
	patiencePerMember = 15 * time.Millisecond
	minPatience       = time.Second
	maxPatience       = 3 * time.Second
)

// Announce announces that a member publishes. It does not wait for other members.
func Announce(node hearsay.AnyNode) error { return inside.Announce(node) }

// AwaitAnnouncement reports whether all live members know that a node publishes. The node must have a publisher. It waits for them
// until ctx ends, and for at most maxPatience after its first call.
func AwaitAnnouncement(ctx context.Context, node hearsay.AnyNode) bool {
	patience := time.Duration(node.View().Len()) * patiencePerMember
	return inside.AwaitAnnouncement(ctx, node, min(max(patience, minPatience), maxPatience))
}
