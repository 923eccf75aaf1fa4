package sim

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/membership"
)

// A CallChecker checks the calls of all nodes.
type CallChecker interface {
	// CallStarted is called when a node has started a call.
	CallStarted(c *Cluster, n *Node, call *membership.Call) error
	// CallOver is called when its results are final.
	CallOver(c *Cluster, n *Node, call *membership.Call) error
	// CallHandled is called when a node starts a handler.
	CallHandled(c *Cluster, n *Node, request *membership.CallRequest) error
}

// Method is the name of the method that Options.Handler handles.
const Method = "sim/call"

// NoTimeout is the timeout of a call without a deadline.
const NoTimeout = time.Duration(-1)

// Call starts a call. done is called during the step in which it is over, and must not call the node. cancel ends
// the call early: use it after the timeout.
func (n *Node) Call(method string, request []byte, timeout time.Duration, members []string, done func()) (call *membership.Call, cancel func(), err error) {
	c, p := n.cluster, n.process
	if p == nil {
		return nil, nil, nodecore.ErrClosed
	}
	c.wake(n)
	if call, err = p.machine.StartCall(n.local(), method, request, n.deadlineAfter(timeout), members, done); err != nil {
		return nil, nil, err
	}
	return call, func() {
		if n.process == p {
			c.wake(n)
			p.coordinator.CancelCall(n.local(), call)
		}
	}, nil
}

func (n *Node) deadlineAfter(timeout time.Duration) membership.Instant {
	if timeout == NoTimeout {
		return membership.Never
	}
	return n.local().Add(timeout)
}

// Deadline implements nodecore.Driver.
func (p *process) Deadline(ctx context.Context) membership.Instant {
	return p.node.deadlineAfter(p.service.Timeout(ctx))
}

// checkCall passes a call of the process to the checkers.
func (p *process) checkCall(call *membership.Call, isOver bool) {
	n, c := p.node, p.node.cluster
	check(c, n, c.checkers.call, func(r CallChecker) error {
		if isOver {
			return r.CallOver(c, n, call)
		}
		return r.CallStarted(c, n, call)
	})
}

// OpenCalls returns the calls for which the running process waits, and those that it handles.
func (n *Node) OpenCalls() []methods.OpenCall {
	if n.process == nil {
		return nil
	}
	return n.process.machine.Methods.Open(n.local(), n.id)
}

// StartHandler passes a call to the service. Without one, the handler runs at once, and its answer is sent after
// the node's HandlerTime.
func (p *process) StartHandler(job *methods.Job) {
	n, c := p.node, p.node.cluster
	check(c, n, c.checkers.call, func(r CallChecker) error { return r.CallHandled(c, n, job.Request()) })
	answer := func() {
		_ = p.Post(context.Background(), func(now membership.Instant) { p.machine.Methods.Answer(now, job) })
	}
	if p.service != nil {
		p.service.Called(job, n.local(), answer)
		return
	}
	problem := job.Run(job.Context(context.Background()), func() {
		c.AfterFunc(n.HandlerTime, func() error { answer(); return nil })
	})
	c.Fail("handler", n, problem)
}

// CallResults sums up calls that are over.
type CallResults struct {
	// Answered counts the receivers that have given a response, and Failed the others.
	Answered int `json:"answered"`
	Failed   int `json:"failed"`
	// Seconds has the duration of each call that all receivers have answered.
	Seconds []float64 `json:"seconds,omitempty"`
}

// Add adds a call that took a time.
func (r *CallResults) Add(call *membership.Call, took time.Duration) {
	failedBefore := r.Failed
	for _, result := range call.Results {
		if result.Outcome == calls.Done {
			r.Answered++
		} else {
			r.Failed++
		}
	}
	if r.Failed == failedBefore {
		r.Seconds = append(r.Seconds, took.Seconds())
	}
}
