package sim

import (
	"context"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// WaitJoined waits until the node has joined and its view shows all members, as the method of
// hearsay.Node does. It returns the cause of ctx if ctx is done first, and the reason if the process
// stops.
func (n *Node) WaitJoined(ctx context.Context) error {
	f, err := n.waiting(ctx)
	if err != nil {
		return err
	}
	return f.process.machine.WaitJoined(ctx)
}

// WaitConverged waits until all live members have received every change that this node has seen, as the
// method of hearsay.Node does. It returns the cause of ctx if ctx is done first, and the reason if the
// process stops.
func (n *Node) WaitConverged(ctx context.Context) (hearsay.Converged, error) {
	f, err := n.waiting(ctx)
	if err != nil {
		return hearsay.Converged{}, err
	}
	return f.process.machine.WaitConverged(ctx)
}

// Drain gives the node's work to other members, as the method of hearsay.Node does.
func (n *Node) Drain(ctx context.Context) error {
	f, err := n.waiting(ctx)
	if err != nil {
		return err
	}
	return f.process.machine.Drain(ctx, n.SetHealth)
}

// OnDrain adds a function that Drain calls until the process stops, as the method of hearsay.Node
// does.
func (n *Node) OnDrain(wait func(ctx context.Context) error) (remove func()) {
	if !n.Running() {
		return func() {}
	}
	return n.machine.OnDrain(wait)
}

// LeaveAndWait finishes the calls of the node, announces that it leaves, and stops its process, as the method
// Leave of hearsay.Node does. It returns nil when one of them has confirmed the announcement, or if no other
// member stays. Without a confirmation it returns an error that matches hearsay.ErrLeaveUnconfirmed, after five
// probe intervals or when ctx is done. It sends the announcement even if ctx is already done. If the process had
// already stopped, it returns the reason. It also returns the errors of the steps of libraries. It waits, so call it in a
// function of [Node.Go]. A test uses [Node.Leave].
func (n *Node) LeaveAndWait(ctx context.Context) error {
	f, err := n.waiting(ctx)
	if err != nil {
		return err
	}
	if err := f.process.machine.Err(); err != nil {
		return err
	}
	n.cluster.apply("leave "+n.ID(), func() error { n.node.BeginLeave(ctx); return nil })
	if err := n.cluster.runErr; err != nil {
		return err
	}
	return f.process.machine.WaitLeft(ctx, n.node.StopLeaving)
}

// WaitSignal waits until it receives from a channel, as the method of hearsay.Node does. The sender must not block: it
// closes the channel, or sends to its buffer. If the caller cannot wait, the run ends with the error.
func (n *Node) WaitSignal(ctx context.Context, signal <-chan struct{}) error {
	return n.awaitInLoop(ctx, func() bool { return nodecore.Receives(signal) })
}

// WaitSignal implements sim.Service.
func (p *process) WaitSignal(ctx context.Context, signal <-chan struct{}) error {
	return p.node.WaitSignal(ctx, signal)
}

// awaitInLoop is Await for iterators, which cannot return an error. It ends the run if the caller cannot wait, unless a crash is
// the reason.
func (n *Node) awaitInLoop(ctx context.Context, condition func() bool) error {
	f, err := n.waiting(ctx)
	if err != nil {
		if n.cluster.killed == nil {
			n.cluster.end(err)
		}
		return err
	}
	return f.await(ctx, condition)
}
