package sim

import (
	"context"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay"
)

// WaitJoined waits until the node has joined and its view shows all members, as the method of
// hearsay.Node does. It returns the cause of ctx if ctx ends first, and the reason if the process ends.
func (n *Node) WaitJoined(ctx context.Context) error {
	return n.await(ctx, "not joined yet", func() bool {
		self, isMember := n.View().Get(n.ID())
		return n.Joined() && (isMember && self.Status != hearsay.StatusJoining || n.Observer() && n.View().Len() > 0)
	})
}

// WaitConverged waits until all live members have received every change that this node has seen, as
// the method of hearsay.Node does. It returns the cause of ctx if ctx ends first, and the reason if the
// process ends.
func (n *Node) WaitConverged(ctx context.Context) (hearsay.Converged, error) {
	f, err := n.waiting(ctx)
	if err != nil {
		return hearsay.Converged{}, err
	}
	p := f.process
	before := p.convergedCount
	p.convergedWaits++
	n.node.AwaitConverged(true)
	defer func() {
		if p.convergedWaits--; p.convergedWaits == 0 && !p.hasEnded {
			n.node.AwaitConverged(false)
		}
	}()
	if err := n.await(ctx, "not converged yet", func() bool { return p.convergedCount > before }); err != nil {
		return hearsay.Converged{}, err
	}
	return p.converged, nil
}

// LeaveAndWait announces to the other members that the node leaves, and ends its process, as the method
// Leave of hearsay.Node does. It returns nil when one of them has confirmed the announcement, or if
// no other member stays. Without a confirmation it returns an error that matches
// hearsay.ErrLeaveUnconfirmed, after five probe intervals or when ctx ends. It sends the announcement
// also if ctx has already ended. If the process had already ended, it returns the reason.
func (n *Node) LeaveAndWait(ctx context.Context) error {
	f, err := n.waiting(ctx)
	if err != nil {
		return err
	}
	p := f.process
	if p.hasEnded {
		return p.err
	}
	n.Leave()
	isOver := func() bool { return ctx.Err() != nil && n.node.Coordinator().LeaveAnnounced() }
	_ = n.Await(context.Background(), func() bool { return p.hasEnded || isOver() })
	if !p.hasEnded && !n.node.Coordinator().LeaveConfirmed() {
		n.node.StopLeaving()
		return fmt.Errorf("%w: %w", hearsay.ErrLeaveUnconfirmed, context.Cause(ctx))
	}
	_ = n.Await(context.Background(), func() bool { return p.hasEnded })
	if errors.Is(p.err, hearsay.ErrLeft) {
		return nil
	}
	return p.err
}

// await is Await with a text for the errors of ctx.
func (n *Node) await(ctx context.Context, problem string, condition func() bool) error {
	err := n.Await(ctx, condition)
	if err != nil && ctx.Err() != nil && !errors.Is(err, hearsay.ErrClosed) {
		return fmt.Errorf("sim: %v: %s: %w", n, problem, err)
	}
	return err
}

// endError is the reason for the end of a process. It matches hearsay.ErrClosed for every cause.
type endError struct{ error }

// Unwrap returns the cause, and hearsay.ErrClosed.
func (e endError) Unwrap() []error { return []error{e.error, hearsay.ErrClosed} }
