package legacy

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// node has the methods of placement.Node.
type node interface {
	ID() string
	Observer() bool
	View() *hearsay.View
	Metadata() *hearsay.MetadataReplica
	After(d time.Duration, do func()) (stop func())
}

// Adapt returns a node with the methods that packages placement and sharded use. For those that n lacks, it behaves
// like a real node that never has contact and cannot leave.
func Adapt(n node) hearsay.AnyNode {
	if complete, ok := n.(hearsay.AnyNode); ok {
		return complete
	}
	return partial{node: n}
}

// partial is a node that lacks methods of hearsay.AnyNode.
type partial struct {
	node
	unused
}

// unused has the methods that no caller of Adapt needs. It is nested, so that the methods of node come first.
type unused struct{ hearsay.AnyNode }

// Now implements hearsay.AnyNode.
func (p partial) Now() time.Time {
	if n, ok := p.node.(interface{ Now() time.Time }); ok {
		return n.Now()
	}
	return time.Now()
}

// Go implements hearsay.AnyNode.
func (p partial) Go(f func()) {
	if n, ok := p.node.(interface{ Go(func()) }); ok {
		n.Go(f)
	} else {
		go f()
	}
}

// WithTimeout is only for a sharded.Node, which has the method.
func (p partial) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return p.node.(timeLimiter).WithTimeout(ctx, d)
}

// WaitSignal implements hearsay.AnyNode.
func (p partial) WaitSignal(ctx context.Context, signal <-chan struct{}) error {
	if n, ok := p.node.(interface {
		Await(context.Context, func() bool) error
	}); ok {
		return n.Await(ctx, func() bool { return nodecore.Receives(signal) })
	}
	select {
	case <-signal:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Contact implements hearsay.AnyNode.
func (p partial) Contact() hearsay.Contact {
	if n, ok := p.node.(interface{ Contact() hearsay.Contact }); ok {
		return n.Contact()
	}
	return hearsay.Contact{}
}

// Zone returns the zone in the node's view, which an observer does not have.
func (p partial) Zone() string {
	self, _ := p.View().Get(p.ID())
	return self.Zone
}

// RoundTrip knows no round trips.
func (partial) RoundTrip(string) (time.Duration, bool) { return 0, false }

var errCannotLeave = errors.New("this Node cannot leave: it lacks SetHealth, WaitConverged or LeaveAndWait")

// SetHealth implements hearsay.AnyNode.
func (p partial) SetHealth(health hearsay.Health) error {
	if n, ok := p.node.(healthReporter); ok {
		return n.SetHealth(health)
	}
	return errCannotLeave
}

// WaitConverged implements hearsay.AnyNode.
func (p partial) WaitConverged(ctx context.Context) (hearsay.Converged, error) {
	if n, ok := p.node.(converger); ok {
		return n.WaitConverged(ctx)
	}
	return hearsay.Converged{}, errCannotLeave
}

// OnDrain does nothing, because the node has no Drain.
func (partial) OnDrain(func(context.Context) error) (remove func()) { return func() {} }

// LeaveAndWait is only for a node that CheckLeave accepts.
func (p partial) LeaveAndWait(ctx context.Context) error { return p.node.(leaver).LeaveAndWait(ctx) }

type (
	timeLimiter interface {
		WithTimeout(context.Context, time.Duration) (context.Context, context.CancelFunc)
	}
	healthReporter interface{ SetHealth(hearsay.Health) error }
	converger      interface {
		WaitConverged(context.Context) (hearsay.Converged, error)
	}
	leaver interface {
		healthReporter
		converger
		LeaveAndWait(context.Context) error
	}
)

// CheckLeave returns an error if a node lacks a method for a planned stop.
func CheckLeave(node hearsay.AnyNode) error {
	if p, isPartial := node.(partial); isPartial {
		if _, ok := p.node.(leaver); !ok {
			return errCannotLeave
		}
	}
	return nil
}

// HasCalls reports whether a node makes and handles calls.
func HasCalls(node hearsay.AnyNode) bool {
	_, isPartial := node.(partial)
	return !isPartial && !node.Observer()
}

// Logger implements hearsay.AnyNode.
func (p partial) Logger() *slog.Logger {
	if n, ok := p.node.(interface{ Logger() *slog.Logger }); ok {
		return n.Logger()
	}
	return slog.New(slog.DiscardHandler)
}

// Report discards the report.
func (partial) Report(string, hearsay.Report) {}

// Client returns the HTTP client of a simulated node, if the node has one. C is *http.Client: package placement must
// not link net/http.
func Client[C any](node any) (client C, ok bool) {
	if n, ok := node.(interface{ Client() C }); ok {
		return n.Client(), true
	}
	return client, false
}
