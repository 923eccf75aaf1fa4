package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/membership"
)

// HandleCalls adds the handler of a method until the process stops, as the method of hearsay.Node does. Call it,
// or hearsay.Method.Handle, in Options.Main. Each call runs as a function started by Node.Go, so the handler can
// wait, and a panic fails the run.
func (n *Node) HandleCalls(method hearsay.Signature, handler hearsay.Handler) error {
	if n.machine == nil {
		return hearsay.ErrClosed
	}
	return n.machine.HandleCalls(method, handler)
}

// Called runs the handler of a call.
func (p *process) Called(job *methods.Job, now membership.Instant, answer func()) {
	ctx := job.Context(context.Background())
	if timeout, ok := job.Timeout(now); ok {
		ctx, _ = p.node.WithTimeout(ctx, timeout)
	}
	p.start(func() {
		if problem, c := job.Run(ctx, answer), p.node.cluster; problem != nil && !p.hasCrashed {
			c.end(c.ruleFailure("panic", problem))
		}
	})
}

// Call calls a method of some members, as the method of hearsay.Node does. Time passes until it returns. The test
// can call it like any function, between two calls of Run. A service calls it in a function started by Node.Go, or
// in a handler of a call or request.
func (n *Node) Call(ctx context.Context, method string, request []byte, members ...string) ([]hearsay.Answer[[]byte], error) {
	return n.call(ctx, method, request, func(*hearsay.View) []string { return members })
}

// CallAll is Call for the live members in the node's view, and those that delay their return.
func (n *Node) CallAll(ctx context.Context, method string, request []byte) ([]hearsay.Answer[[]byte], error) {
	return n.call(ctx, method, request, methods.Everybody)
}

// longestCall ends a call of the test that would wait for ever.
const longestCall = time.Hour

func (n *Node) call(ctx context.Context, method string, request []byte, members func(*hearsay.View) []string) (answers []hearsay.Answer[[]byte], err error) {
	c := n.cluster
	if c.isRunning || c.isInMain {
		return n.callAndWait(ctx, method, request, members)
	}
	p := n.process
	if p == nil {
		return nil, methods.NotCalled(method, hearsay.ErrClosed)
	}
	hasReturned := false
	p.start(func() {
		answers, err = n.callAndWait(ctx, method, request, members)
		hasReturned = true
	})
	if failure := c.Until(func() bool { return hasReturned || p.hasCrashed }, longestCall); failure != nil {
		return nil, failure
	}
	if !hasReturned {
		return nil, fmt.Errorf("sim: %v: call %q: %w", n, method, errortext.Cause(p.machine.Err()))
	}
	return answers, err
}

// callAndWait makes a call in the running function.
func (n *Node) callAndWait(ctx context.Context, method string, request []byte, members func(*hearsay.View) []string) ([]hearsay.Answer[[]byte], error) {
	f, err := n.waiting(ctx)
	if err != nil {
		return nil, methods.NotCalled(method, err)
	}
	return f.process.machine.Call(ctx, method, request, members)
}

// Timeout implements sim.Service.
func (p *process) Timeout(ctx context.Context) time.Duration {
	if deadline, ok := deadlineOf(ctx); ok {
		return deadline - p.node.cluster.Now()
	}
	return sim.NoTimeout
}

// OpenCalls returns the calls for whose answers the node waits, and those of other members that it handles. The
// error matches hearsay.ErrClosed if the node does not run.
func (n *Node) OpenCalls() ([]hearsay.OpenCall, error) {
	if !n.Running() {
		return nil, hearsay.ErrClosed
	}
	return n.node.OpenCalls(), nil
}
