package sharded

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/methods"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// Method is a typed request for a key. It runs on the member that holds the key, and needs no HTTP server:
//
//	var add = sharded.ByKey(hearsay.NewMethod[wire.Int64Value, wire.Int64Value]("counters/add"))
//
//	err := add.Handle(service, func(_ context.Context, key string, n *wire.Int64Value) (*wire.Int64Value, error) {
//		return &wire.Int64Value{Value: counters.Add(key, n.Value)}, nil
//	})
//	…
//	sum, err := add.Call(ctx, service, "visits", &wire.Int64Value{Value: 1})
//
// A Method is immutable.
type Method[Request, Response any] struct {
	method hearsay.Method[Request, Response]
	isRead bool
}

// ByKey returns a method that is routed by key, with the name and the messages of another one. That may be generated from
// a schema.
func ByKey[Request, Response any](method hearsay.Method[Request, Response]) Method[Request, Response] {
	return Method[Request, Response]{method: method}
}

// ReadOnly returns the method for a handler that does not change the data of its key. Such handlers of a shard run at the same
// time, and wait for no other member. Callers and handlers must both use it.
func (m Method[Request, Response]) ReadOnly() Method[Request, Response] {
	m.isRead = true
	return m
}

// Handle makes a service handle the method. Each member calls it right after Start. The handler reads and changes the data
// of its key in the Store, and of no other key. If it returns an error, its changes count nevertheless. Its context ends
// when the caller stops waiting, also without hearsay.Method.Cancelable.
//
// It must not wait for another request of the service, whose key may be in the same shard.
//
// The error matches hearsay.ErrHandled if the service has a handler with this name.
func (m Method[Request, Response]) Handle(s *Service, handler func(ctx context.Context, key string, request *Request) (*Response, error)) error {
	if handler == nil {
		return m.method.Handle(keyCaller{s: s}, nil)
	}
	return m.method.Handle(keyCaller{s: s, isRead: m.isRead}, func(ctx context.Context, request *Request) (*Response, error) {
		return handler(ctx, ctx.Value(keyOfCall{}).(string), request)
	})
}

// Call runs the method on the member that holds a key, and returns when the other copies have its change. While the key
// moves, or until a crash is detected, it waits, up to Config.Timeout. The key and the request together can have almost
// hearsay.MaxCallBytes, and so can the response.
//
// A change takes effect at most once. If its holder fails before another copy has it, the handler runs again on the next one,
// provided that this one has the data.
//
// The error is a *hearsay.HandlerError if the handler has returned one or has panicked. It matches hearsay.ErrNotCalled if nothing was done,
// and ErrUnconfirmed if the change may or may not take effect.
func (m Method[Request, Response]) Call(ctx context.Context, s *Service, key string, request *Request) (*Response, error) {
	// With no member's ID, the errors of the method name none.
	answers, err := m.method.CallEach(ctx, keyCaller{s: s, key: key, isRead: m.isRead}, nil, request)
	if len(answers) == 0 {
		return nil, err
	}
	return answers[0].Response, answers[0].Err
}

// keyOfCall is the key of the context value with the key for which a handler runs.
type keyOfCall struct{}

// keyHandler is the handler of a Method.
type keyHandler struct {
	handle hearsay.Handler
	isRead bool
}

// keyCaller gives a hearsay.Method, which encodes the messages, the way to the holder of a key.
type keyCaller struct {
	hearsay.Caller // for CallAll, which nothing uses
	s              *Service
	key            string
	isRead         bool
}

// HandleCalls implements hearsay.Caller.
func (c keyCaller) HandleCalls(method hearsay.Signature, handler hearsay.Handler) error {
	if method.Name == "" || handler == nil {
		return fmt.Errorf("sharded: handle %q: a method needs a name and a handler", method.Name)
	}
	if _, isTaken := c.s.methods.LoadOrStore(method.Name, keyHandler{handler, c.isRead}); isTaken {
		return fmt.Errorf("sharded: handle %q: %w", method.Name, hearsay.ErrHandled)
	}
	return nil
}

// Call implements hearsay.Caller.
func (c keyCaller) Call(ctx context.Context, method string, request []byte, _ ...string) ([]hearsay.Answer[[]byte], error) {
	if size := len(c.key) + len(method) + len(request); size > pieceBytes {
		return nil, methods.NotCalled(method, fmt.Errorf("%w: key, name and request have %d bytes, and the limit is %d", hearsay.ErrTooLarge, size, pieceBytes))
	}
	if !c.s.hasCalls {
		return nil, methods.NotCalled(method, errors.New("this node makes no calls, as an observer: use Service.Handler, or start it as a member"))
	}
	if ctx.Err() != nil {
		return nil, methods.NotCalled(method, context.Cause(ctx))
	}
	k := c.s.newKeyRequest(&shardedv1.KeyCall{Method: method, Request: request, IsRead: c.isRead})
	k.key = c.key
	switch r := c.s.route(ctx, &k.routed); {
	case r != nil && r.mayHaveChanged:
		return nil, fmt.Errorf("sharded: call %q: the change may or may not take effect: %w", method, withCause(ctx, r))
	case r != nil:
		return nil, methods.NotCalled(method, withCause(ctx, r))
	case k.answer.HasNoHandler:
		return nil, methods.NotCalled(method, fmt.Errorf("%w: %s", hearsay.ErrNoHandler, k.answer.Response))
	case k.answer.HasFailed:
		return nil, &hearsay.HandlerError{Text: string(k.answer.Response)}
	}
	return []hearsay.Answer[[]byte]{{Response: k.answer.Response}}, nil
}

// withCause adds the cause of a context that has ended to an error.
func withCause(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return err
	}
	return fmt.Errorf("%w: %w", err, context.Cause(ctx))
}

// keyRequest is a call of a Method.
type keyRequest struct {
	routed
	call   *shardedv1.KeyCall
	answer shardedv1.KeyAnswer
}

func (s *Service) newKeyRequest(call *shardedv1.KeyCall) *keyRequest {
	k := &keyRequest{call: call}
	k.isChange, k.isRepeatable = !call.IsRead, true
	k.run = func(uint64) bool { s.runKeyHandler(k); return false }
	k.forward = func(ctx context.Context, to *member, op *shardedv1.Operation) error {
		return s.forwardKeyCall(ctx, to, op, k)
	}
	return k
}

func (s *Service) runKeyHandler(k *keyRequest) {
	found, _ := s.methods.Load(k.call.Method)
	h, ok := found.(keyHandler)
	switch {
	case !ok:
		k.answer = shardedv1.KeyAnswer{HasNoHandler: true, Response: fmt.Appendf(nil, "call Handle on %s", s.node.ID())}
		return
	case k.call.IsRead && !h.isRead:
		k.answer = shardedv1.KeyAnswer{HasNoHandler: true, Response: fmt.Appendf(nil, "it is ReadOnly at the caller, but not on %s", s.node.ID())}
		return
	}
	fail := func(err error) { k.answer = shardedv1.KeyAnswer{HasFailed: true, Response: []byte(reasonOf(err))} }
	if !s.runtime.Simulated() { // there a panic ends the run
		defer func() {
			if cause := recover(); cause != nil {
				s.log.Error("the handler of a method has panicked", "method", k.call.Method, "panic", cause, "stack", string(debug.Stack()))
				fail(fmt.Errorf("the handler has panicked: %v", cause))
			}
		}()
	}
	switch response, err := h.handle(context.WithValue(k.ctx, keyOfCall{}, k.key), k.call.Request); {
	case err != nil:
		fail(err)
	case len(response) > pieceBytes:
		fail(fmt.Errorf("the response has %d bytes, and the limit is %d", len(response), pieceBytes))
	default:
		k.answer = shardedv1.KeyAnswer{Response: response}
	}
}

func (s *Service) forwardKeyCall(ctx context.Context, to *member, op *shardedv1.Operation, k *keyRequest) error {
	if to.isReleased() || !to.annex.HasCalls {
		k.answer = shardedv1.KeyAnswer{HasNoHandler: true, Response: fmt.Appendf(nil, "%s holds the key, and has a version without typed calls: upgrade it", to.ID)}
		if k.isRepeat {
			return refusef("%s", k.answer.Response)
		}
		return nil
	}
	encoded, err := s.call(ctx, to, keyMethod, func(token []byte) []byte {
		k.call.Token, k.call.Operation = token, op
		return k.call.AppendTo(nil)
	})
	if err == nil {
		err = k.answer.Unmarshal(encoded)
	}
	if err == nil {
		return errorOf(k.answer.Outcome)
	}
	r := refusef("%s: %v", to.ID, err)
	if errors.Is(err, methods.ErrNoLink) {
		r = s.missingLink(to.ID)
	}
	r.mayHaveChanged = !errors.Is(err, hearsay.ErrNotCalled)
	return r
}

func (s *Service) handleKeyCall(ctx context.Context, encoded []byte) ([]byte, error) {
	call := &shardedv1.KeyCall{}
	if err := call.Unmarshal(encoded); err != nil || call.Operation == nil {
		return nil, errors.Join(errors.New("this method is for the other members"), err)
	}
	k := s.newKeyRequest(call)
	err := s.checkForwarder(ctx, call.Token)
	if err == nil {
		err = s.serveFor(ctx, &k.routed, call.Operation)
	}
	if err != nil {
		k.answer = shardedv1.KeyAnswer{Outcome: outcomeOf(err)}
	}
	return k.answer.AppendTo(nil), nil
}
