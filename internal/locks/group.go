package locks

import (
	"context"
	"time"
)

// Group is a quorum.Group for the admin API, which finds it through the node.
type Group interface {
	Provider
	// Lead is that of quorum.Group.
	Lead(ctx context.Context, name string, run func(ctx context.Context, token uint64) error) error
	// Remove is that of quorum.Group.
	Remove(ctx context.Context, member string) error
	// Recover is that of quorum.Group.
	Recover(ctx context.Context) error
	// StatusJSON returns a quorum.Status as a JSON object.
	StatusJSON(ctx context.Context) ([]byte, error)
	// Period returns the probe interval from which the group derives its leases. It need not be that of this member.
	Period() time.Duration
}
