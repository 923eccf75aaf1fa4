package admin

import (
	"context"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// lifetimesBegin returns the time from which the lifetimes of writes count. While the members' clocks are tied, it is the later one,
// so that nothing expires early.
func (h *handler) lifetimesBegin(ctx context.Context, writes kvWrites) time.Time {
	clock := nodeapi.Of(h.node).Host.Clock()
	if slices.ContainsFunc(writes, func(w kvWrite) bool { return w.For != nil }) {
		_ = clock.AwaitCheck(ctx) // if the client has gone, the node's present time will do
	}
	return clock.Now().Latest
}
