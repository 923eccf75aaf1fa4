package sharded

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
)

// Node is the part of a node that a Service uses. *sim.Node implements it, and so does a struct that embeds one.
type Node interface {
	placement.Node
	// SetHealth publishes the health of the application.
	SetHealth(hearsay.Health) error
	// Contact reports whether the node can rely on its view.
	Contact() hearsay.Contact
	// Now returns the time of the clock.
	Now() time.Time
	// Go calls a function that waits.
	Go(do func())
	// Await waits until a condition is true. It returns the cause of ctx if that ends first, and an
	// error that matches hearsay.ErrClosed after the end of the node.
	Await(ctx context.Context, condition func() bool) error
	// WithTimeout is context.WithTimeout.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
}

// realNode is a Node outside of a simulation. All goroutines and timers of the package are here.
type realNode struct {
	*hearsay.Node
	// changed is closed when a condition may have changed.
	changed atomic.Pointer[chan struct{}]
}

// pollInterval is the interval at which Await looks for changes without a report, such as the end
// of a hold.
const pollInterval = 100 * time.Millisecond

func newRealNode(node *hearsay.Node) *realNode {
	n := &realNode{Node: node}
	changed := make(chan struct{})
	n.changed.Store(&changed)
	return n
}

// wake makes all functions that wait look at their conditions.
func (n *realNode) wake() {
	changed := make(chan struct{})
	close(*n.changed.Swap(&changed))
}

// Now implements Node.
func (*realNode) Now() time.Time { return time.Now() }

// After implements placement.Node.
func (*realNode) After(d time.Duration, do func()) (stop func()) {
	timer := time.AfterFunc(d, do)
	return func() { timer.Stop() }
}

// Go implements Node.
func (*realNode) Go(do func()) { go do() }

// WithTimeout implements Node.
func (*realNode) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// Await implements Node.
func (n *realNode) Await(ctx context.Context, condition func() bool) error {
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for {
		changed := *n.changed.Load()
		if condition() {
			return nil
		}
		select {
		case <-changed:
		case <-poll.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-n.Done():
			return hearsay.ErrClosed
		}
	}
}
