package gossiper

import (
	"context"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/membership"
)

// mailboxSize is the number of commands that may wait for the driver. Further
// callers of Do block until there is room.
const mailboxSize = 64

// command is a function on its way to the driver.
type command struct {
	do     func(now membership.Instant)
	waiter *waiter // nil for Post
}

// waiter is a caller of Do. The driver takes its command to run it; the caller
// takes it back when it gives up. Only the first of them succeeds.
type waiter struct {
	taken atomic.Bool
	done  chan struct{}
}

// Do makes the driver call do at once. It blocks until the step that follows
// has finished: the resulting envelopes are sent and the view is stored. do may
// use the coordinator, must not block, and must not call Do or Stop.
//
// An error means that do has not run and never will. It is ErrStopped after the end of the
// loop, or the cause of ctx if ctx is done first. Before Start, Do blocks.
func (g *Gossiper) Do(ctx context.Context, do func(now membership.Instant)) error {
	c := &waiter{done: make(chan struct{})}
	if err := g.enqueue(ctx, command{do, c}); err != nil {
		return err
	}
	err := ErrStopped
	select {
	case <-c.done:
		return nil
	case <-g.done:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if c.taken.CompareAndSwap(false, true) {
		return err
	}
	<-c.done // the driver took the command first
	return nil
}

// Post is Do without the wait for the driver: it returns when do is queued. The
// functions of one goroutine run in order. do is not called after an error, or
// if the loop stops first.
func (g *Gossiper) Post(ctx context.Context, do func(now membership.Instant)) error {
	return g.enqueue(ctx, command{do: do})
}

func (g *Gossiper) enqueue(ctx context.Context, c command) error {
	if ctx.Err() == nil && !g.hasEnded() { // a select with one case is much cheaper
		select {
		case g.mailbox <- c:
			return nil
		default:
		}
	}
	select {
	case <-g.done:
		return ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	case g.mailbox <- c:
		return nil
	}
}

func (g *Gossiper) hasEnded() bool {
	select {
	case <-g.done:
		return true
	default:
		return false
	}
}

func (g *Gossiper) runMailbox(now membership.Instant) {
	for range mailboxSize {
		select {
		case c := <-g.mailbox:
			g.run(c, now)
		default:
			return
		}
	}
}

func (g *Gossiper) run(c command, now membership.Instant) {
	if c.waiter == nil {
		c.do(now)
	} else if c.waiter.taken.CompareAndSwap(false, true) {
		c.do(now)
		g.ran = append(g.ran, c.waiter)
	}
}

// releaseCallers lets the callers of Do return whose functions ran in this
// step.
func (g *Gossiper) releaseCallers() {
	for i, c := range g.ran {
		close(c.done)
		g.ran[i] = nil
	}
	g.ran = g.ran[:0]
}
