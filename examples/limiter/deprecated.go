package limiter

import (
	"context"

	limiterv1 "github.com/hearsay-gossip/hearsay/examples/limiter/gen/limiter/v1"
)

// New returns the limiter of the member self. The limit is in requests per second, for the whole cluster. The caller
// must start Run, or call Update after each change of the demands.
//
// Deprecated: Use [Start].
func New(self string, limit uint32, demands *limiterv1.DemandReplica) *Limiter {
	return &Limiter{limit: float64(limit), self: self, demands: demands}
}

// Update computes the share from the demands of all live members.
//
// Deprecated: A limiter of [Start] updates itself.
func (l *Limiter) Update() { l.update() }

// Run calls Update whenever a demand changes. It returns when ctx is done or the node stops.
//
// Deprecated: A limiter created by [Start] updates itself.
func (l *Limiter) Run(ctx context.Context) {
	for range l.demands.Changes(ctx) {
		l.update()
	}
}
