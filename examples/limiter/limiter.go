package limiter

import (
	"context"
	"math"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	limiterv1 "github.com/hearsay-gossip/hearsay/examples/limiter/gen/limiter/v1"
)

// Limiter computes one member's share of a limit.
type Limiter struct {
	limit   float64
	self    string
	node    hearsay.AnyNode
	demands *limiterv1.DemandReplica
	share   atomic.Uint64 // the bits of a float64
}

// Start starts a limiter on a real or simulated node. The limit is in requests per second for the whole cluster. The
// limiter stops with the node.
func Start(node hearsay.AnyNode, limit uint32) (*Limiter, error) {
	demands, err := hearsay.Attach(node, limiterv1.NewDemandReplica())
	if err != nil {
		return nil, err
	}
	l := &Limiter{limit: float64(limit), self: node.ID(), node: node, demands: demands}
	node.Go(func() {
		for range demands.Changes(context.Background()) {
			l.update()
		}
	})
	return l, nil
}

// SetDemand publishes how many requests per second this member has to serve.
func (l *Limiter) SetDemand(rate uint32) error { return l.demands.SetRate(rate) }

// Share returns how many requests per second this member may serve now. It is safe for
// concurrent use and cheap enough to be called for each request.
func (l *Limiter) Share() float64 {
	if !isCounted(l.node.View()) {
		return 0
	}
	return math.Float64frombits(l.share.Load())
}

// isCounted reports whether the others leave a share for the member with this view. They do not before it has found them,
// or while it is shown as dead, as when it catches up after a split. Its replica has its own demand at all times.
func isCounted(view *hearsay.View) bool {
	self, _ := view.Get(view.Self)
	return view.Freshness != hearsay.FreshnessPending && self.Status != hearsay.StatusDead
}

// update computes the share from the demands of all live members.
func (l *Limiter) update() {
	var own, total float64
	for id, demand := range l.demands.All() { // live members only
		total += float64(demand.Rate)
		if id == l.self {
			own = float64(demand.Rate)
		}
	}
	share := 0.0
	if own > 0 {
		share = l.limit * own / total
	}
	l.share.Store(math.Float64bits(share))
}
