// Package lazydeadline has a context whose deadline costs nothing until somebody waits for it.
package lazydeadline

import (
	"context"
	"sync"
	"time"
)

// Context is context.WithDeadline for a parent without one. It starts its timer, and registers with the parent, only when
// somebody waits for it. Most handlers never do.
type Context struct {
	deadline time.Time

	mu sync.Mutex
	// ctx is the parent while stop is nil.
	ctx        context.Context
	stop       context.CancelFunc
	isCanceled bool
}

// New returns a context that ends at the deadline. The caller must call Cancel.
func New(parent context.Context, deadline time.Time) *Context {
	return &Context{ctx: parent, deadline: deadline}
}

// Deadline implements context.Context.
func (c *Context) Deadline() (time.Time, bool) { return c.deadline, true }

// Done implements context.Context.
func (c *Context) Done() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.start()
	return c.ctx.Done()
}

// Err implements context.Context.
func (c *Context) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isCanceled || c.hasEnded() {
		c.start()
	}
	return c.ctx.Err()
}

// Value implements context.Context.
func (c *Context) Value(key any) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctx.Value(key)
}

// Cancel is the context's CancelFunc.
func (c *Context) Cancel() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop != nil || c.hasEnded() {
		c.start()
		c.stop()
	}
	c.isCanceled = true
}

func (c *Context) hasEnded() bool { return c.ctx.Err() != nil || time.Until(c.deadline) <= 0 }

// start makes the real context, once. The lock is held.
func (c *Context) start() {
	switch {
	case c.stop != nil:
	case c.isCanceled: // before the deadline
		c.ctx, c.stop = context.WithCancel(context.WithoutCancel(c.ctx))
		c.stop()
	default:
		c.ctx, c.stop = context.WithDeadline(c.ctx, c.deadline)
	}
}
