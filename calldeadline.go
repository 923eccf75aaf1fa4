package hearsay

import (
	"context"
	"sync"
	"time"
)

// lazyDeadline is context.WithDeadline for a parent without one. It starts its timer, and registers with the parent, only when
// somebody waits for it. Most handlers never do.
type lazyDeadline struct {
	deadline time.Time

	mu sync.Mutex
	// ctx is the parent while stop is nil.
	ctx        context.Context
	stop       context.CancelFunc
	isCanceled bool
}

// Deadline implements context.Context.
func (c *lazyDeadline) Deadline() (time.Time, bool) { return c.deadline, true }

// Done implements context.Context.
func (c *lazyDeadline) Done() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.start()
	return c.ctx.Done()
}

// Err implements context.Context.
func (c *lazyDeadline) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isCanceled || c.hasEnded() {
		c.start()
	}
	return c.ctx.Err()
}

// Value implements context.Context.
func (c *lazyDeadline) Value(key any) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctx.Value(key)
}

// cancel is the context's CancelFunc.
func (c *lazyDeadline) cancel() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop != nil || c.hasEnded() {
		c.start()
		c.stop()
	}
	c.isCanceled = true
}

func (c *lazyDeadline) hasEnded() bool { return c.ctx.Err() != nil || time.Until(c.deadline) <= 0 }

// start makes the real context, once. The lock is held.
func (c *lazyDeadline) start() {
	switch {
	case c.stop != nil:
	case c.isCanceled: // before the deadline
		c.ctx, c.stop = context.WithCancel(context.WithoutCancel(c.ctx))
		c.stop()
	default:
		c.ctx, c.stop = context.WithDeadline(c.ctx, c.deadline)
	}
}
