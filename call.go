package hearsay

import (
	"context"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/membership"
)

// MaxCallBytes is the size of the largest encoded request and response of a call, on all transports.
const MaxCallBytes = membership.MaxCallBytes

// Errors of calls. Test for them with errors.Is.
var (
	// ErrGone: the member has died, is leaving, has left or restarted, or there is none with this ID.
	ErrGone = methods.ErrGone
	// ErrNoAnswer: the context was done or the node stopped before a response arrived, or the member is unreachable.
	ErrNoAnswer = methods.ErrNoAnswer
	// ErrNoHandler: the member has no handler for the method, or a version of hearsay without calls.
	ErrNoHandler = methods.ErrNoHandler
	// ErrTooLarge: the request has more than MaxCallBytes, or its headers have more than 8 KiB.
	ErrTooLarge = membership.ErrCallTooLarge
	// ErrNotCalled matches, in addition to the cause, when the handler has definitely not run and never will. After
	// any other error it may have run. The combined error of a call matches only if every answer does.
	ErrNotCalled = methods.ErrNotCalled
	// ErrHandled: the node already has a handler for the method.
	ErrHandled = methods.ErrHandled
)

type (
	// Answer is the answer of one member to a call.
	//
	//	type Answer[T any] struct {
	//		Member   string // ID of the member
	//		Response T      // set if Err is nil
	//		Err      error  // nil if the handler has returned without an error
	//	}
	Answer[T any] = methods.Answer[T]

	// HandlerError is in the error of an answer if the handler has returned an error, or has panicked. Only the
	// text of an error crosses the network, up to 1,000 bytes, and its code: see [WithCode].
	//
	//	type HandlerError struct{ Text string }
	HandlerError = methods.HandlerError

	// Handler handles the encoded requests of a method. It may keep the request. It must not change the response
	// after its return.
	//
	//	type Handler func(ctx context.Context, request []byte) (response []byte, err error)
	Handler = methods.Handler

	// Signature is the name of a method, and the types of its messages. "hearsay call" needs the types for JSON.
	//
	//	type Signature struct {
	//		Name              string
	//		Request, Response interface{ ProtoDescriptor() (set, name string) } // generated messages; nil for plain bytes
	//		Cancelable        bool                                              // see Method.Cancelable
	//	}
	Signature = methods.Signature

	// OpenCall is a call that a node waits for, or handles.
	//
	//	type OpenCall struct {
	//		Method   string
	//		Caller   string        // ID of the calling member
	//		Waiting  []string      // members that have not answered; in a call of another member, this node
	//		Answered int           // number of the other receivers; 0 in a call of another member
	//		Age      time.Duration // since the node has started the call or its handler
	//	}
	OpenCall = methods.OpenCall
)

// Caller is a node that makes and handles calls: a *Node, or a node of package sim. Its methods take encoded
// messages. Most programs use a [Method] instead.
type Caller interface {
	// HandleCalls is Node.HandleCalls.
	HandleCalls(method Signature, handler Handler) error
	// Call is Node.Call.
	Call(ctx context.Context, method string, request []byte, members ...string) ([]Answer[[]byte], error)
	// CallAll is Node.CallAll.
	CallAll(ctx context.Context, method string, request []byte) ([]Answer[[]byte], error)
}

// CallerID returns the ID of the calling member from the context of a handler, and "" from other contexts. Over
// QUIC and TCP with TLS, its certificate proves it. Over UDP every holder of the key can claim it.
func CallerID(ctx context.Context) string { return methods.CallerID(ctx) }

// HandleCalls is [Method.Handle] for encoded messages.
func (n *Node) HandleCalls(method Signature, handler Handler) error {
	return n.core.HandleCalls(method, handler)
}

// Call is [Method.CallEach] for encoded messages. The request must not change until it returns.
func (n *Node) Call(ctx context.Context, method string, request []byte, members ...string) ([]Answer[[]byte], error) {
	return n.core.Call(ctx, method, request, func(*View) []string { return members })
}

// CallAll is [Method.CallAll] for encoded messages. The request must not change until it returns.
func (n *Node) CallAll(ctx context.Context, method string, request []byte) ([]Answer[[]byte], error) {
	return n.core.Call(ctx, method, request, methods.Everybody)
}

// OpenCalls returns the calls for whose answers the node waits, and those of other members that it handles, the
// oldest first. The error matches [ErrClosed] after the node has stopped.
func (n *Node) OpenCalls() ([]OpenCall, error) {
	var open []OpenCall
	err := n.do(func(now membership.Instant) error { open = n.core.Methods.Open(now, n.ID()); return nil })
	return open, err
}
