package hearsay

import (
	"context"
	"errors"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
)

// WithHeader returns a context whose calls carry a header. It replaces one of the same name, ignoring case, and an empty
// value removes that. Headers can have 8 KiB together; beyond that, a call fails with [ErrTooLarge].
//
// The handler's context has the same headers, so they pass on to the calls that it makes. No other value of a context reaches
// a handler.
func WithHeader(ctx context.Context, name, value string) context.Context {
	return methods.WithHeader(ctx, name, value)
}

// Header returns the value of a header in a context, or "". See [WithHeader].
func Header(ctx context.Context, name string) string { return methods.Header(ctx, name) }

// WithCode adds a code of the application to an error, unless that is nil. If a handler returns the result, or an error that
// wraps it, its caller can read the code with [CodeOf]. 0 stands for no code.
func WithCode(err error, code uint32) error { return methods.WithCode(err, code) }

// CodeOf returns the code that [WithCode] has added to an error, here or in a handler, or 0. For a call to several members, it is
// that of the first answer that has one.
func CodeOf(err error) uint32 { return methods.CodeOf(err) }

type (
	// Interceptor wraps the calls that a node makes and handles. [Intercept] adds it.
	//
	// It lets a call proceed by calling next once, without starting a goroutine, with ctx or a context derived from it. It refuses a call by
	// returning an error instead. It can replace the error of next, but returning nil does not hide it.
	//
	//	type Interceptor func(ctx context.Context, call CallInfo, next func(context.Context) error) error
	Interceptor = methods.Interceptor

	// CallInfo describes a call to an [Interceptor].
	//
	//	type CallInfo struct {
	//		Method   string
	//		Key      string // set in the calls of package sharded
	//		Incoming bool   // true around a handler, and false around a call of this node
	//	}
	CallInfo = methods.CallInfo
)

// Intercept adds an interceptor to a real or simulated node, inside those that it has already. Call it before you register handlers.
//
// It sees each call once at the caller, however many members that reaches, and once around each run of a handler. That includes calls
// to the node itself and those of package sharded by key, but not the traffic of hearsay's own libraries.
//
// A refusal at the caller matches ErrNotCalled, and one at the receiver arrives as a HandlerError. The methods of a sharded map are
// "map/" followed by get, put, put-if, create, delete, delete-if, scan, changes or update/NAME. Once a map has applied a write, an error
// of the receiver's interceptor is ignored. A request of "hearsay map" at an agent arrives twice: with the agent's ID at a member
// that runs the map, and then with that member's ID at the leaseholder.
func Intercept(node AnyNode, interceptor Interceptor) error {
	machine := nodecore.Of(node)
	switch {
	case interceptor == nil:
		return errors.New("hearsay: intercept: the interceptor is nil")
	case machine == nil:
		return errors.New("hearsay: intercept: pass a node of hearsay.Start or of package sim, or a wrapper that embeds one")
	}
	machine.Pipeline.Intercept(interceptor)
	return nil
}
