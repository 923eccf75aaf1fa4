package nodecore

import (
	"cmp"
	"context"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/membership"
)

// HandleCalls is that of hearsay.Node.
func (m *Machine) HandleCalls(method methods.Signature, handler methods.Handler) error {
	if m.cfg.Observer {
		return fmt.Errorf("hearsay: handle %q: %w", method.Name, errortext.Cause(membership.ErrObserver))
	}
	return m.driver.Do(context.Background(), func(membership.Instant) error { return m.Methods.Handle(method, handler) })
}

// Call is that of hearsay.Node. members selects the receivers when the node has joined.
func (m *Machine) Call(ctx context.Context, method string, request []byte, members func(*membership.View) []string) ([]methods.Answer[[]byte], error) {
	return m.Pipeline.Call(ctx, methods.CallInfo{Method: method}, func(ctx context.Context) ([]methods.Answer[[]byte], error) {
		return m.send(ctx, method, request, members)
	})
}

// send makes a call. When it returns, nothing refers to the request any more.
func (m *Machine) send(ctx context.Context, method string, request []byte, members func(*membership.View) []string) ([]methods.Answer[[]byte], error) {
	headers, _ := methods.EncodedHeaders(ctx) // only a private method gets here with too many, and needs none
	if err := m.waitCallable(ctx); err != nil {
		return nil, methods.NotCalled(method, err)
	}
	var call *membership.Call
	var refusal error
	isOver := make(chan struct{})
	if err := m.driver.Post(ctx, func(now membership.Instant) {
		receivers := members(m.Coordinator.View()) // not older than any view that the caller has seen
		call, refusal = m.StartCall(now, method, request, m.driver.Deadline(ctx), receivers, func() { close(isOver) })
		if refusal != nil {
			close(isOver)
		} else {
			call.SetHeader(headers)
		}
	}); err != nil && ctx.Err() != nil {
		return nil, methods.NotCalled(method, err)
	}
	if m.driver.WaitSignal(ctx, isOver) != nil {
		_ = m.driver.Post(context.Background(), func(now membership.Instant) { // it fails if the node has ended
			if call != nil {
				m.Coordinator.CancelCall(now, call)
			}
		})
		_ = m.driver.WaitSignal(context.Background(), isOver)
	}
	if call == nil {
		return nil, methods.NotCalled(method, cmp.Or(m.Err(), refusal))
	}
	// The protocol may see the deadline a moment before ctx does.
	return methods.Answers(call, cmp.Or(m.Err(), context.Cause(ctx), context.DeadlineExceeded))
}

// StartCall is methods.Set.Start, unless the node is leaving and needs no more calls. Only the loop may call it.
func (m *Machine) StartCall(now membership.Instant, method string, request []byte, deadline membership.Instant, members []string, done func()) (*membership.Call, error) {
	if m.leaving.isAnnounced || m.Methods.IsDrained() {
		return nil, errLeaving
	}
	return m.Methods.Start(now, method, request, deadline, members, done)
}

// waitCallable waits until the node has joined, so that its view has the members.
func (m *Machine) waitCallable(ctx context.Context) error {
	switch {
	case m.cfg.Observer:
		return membership.ErrObserver
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return m.WaitJoined(ctx)
}
