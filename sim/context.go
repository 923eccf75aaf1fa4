package sim

import (
	"context"
	"errors"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
)

// Context returns a context that expires after a time. To wait for a time, use it with a condition
// that never holds:
//
//	err := n.Await(n.Context(time.Second), func() bool { return false })
func (n *Node) Context(timeout time.Duration) context.Context {
	ctx, _ := n.WithTimeout(context.Background(), timeout)
	return ctx
}

// WithTimeout is context.WithTimeout in virtual time. The methods that wait reject the original, because it
// expires in real time. The result has no Deadline, which would be a real time. Contexts that are derived from the
// result end with context.Canceled. Their context.Cause is context.DeadlineExceeded.
func (n *Node) WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	n.cluster.sim.AfterFunc(max(timeout, 0), func() error { cancel(context.DeadlineExceeded); return nil })
	deadline := n.cluster.Now() + min(max(timeout, 0), maxTime-n.cluster.Now())
	if earlier, ok := deadlineOf(parent); ok {
		deadline = min(deadline, earlier)
	}
	return virtualContext{context.WithValue(ctx, methods.DeadlineKey{}, deadline)}, func() { cancel(nil) }
}

// deadlineOf returns the virtual time at which WithTimeout ends a context, if it does.
func deadlineOf(ctx context.Context) (deadline time.Duration, ok bool) {
	deadline, ok = ctx.Value(methods.DeadlineKey{}).(time.Duration)
	return deadline, ok && ctx.Done() != nil // context.WithoutCancel keeps the values
}

// virtualContext is a context that WithTimeout ends.
type virtualContext struct{ context.Context }

// Err returns context.DeadlineExceeded after the timeout.
func (c virtualContext) Err() error {
	if err := c.Context.Err(); err == nil || !errors.Is(context.Cause(c.Context), context.DeadlineExceeded) {
		return err
	}
	return context.DeadlineExceeded
}
