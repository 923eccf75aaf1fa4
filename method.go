package hearsay

import (
	"context"
	"fmt"
	"reflect"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Method is a function that members call on each other. Callers and receivers use the same variable:
//
//	var setLevel = hearsay.NewMethod[wire.StringValue, wire.Empty]("log/set-level")
//
//	err := setLevel.Handle(node, func(_ context.Context, name *wire.StringValue) (*wire.Empty, error) {
//		return nil, level.UnmarshalText([]byte(name.Value))
//	})
//	…
//	_, err = setLevel.CallAll(ctx, node, &wire.StringValue{Value: "debug"}) // "n7: the member has not answered in time"
//
// Each receiver handles a call at most once, and the caller gets exactly one answer for each: a response or an
// error. Calls are unordered and are not stored. Data that must eventually reach all members belongs in member
// state.
//
// A member that is cut off misses a call, and never learns of it. Package topic tells its subscribers when they may have
// missed a message, so use that to invalidate caches.
//
// A call fails with a [HandlerError] if its request or response uses a field to which caller and receiver give incompatible
// types.
//
// A decoded request or response can take 32 MiB of memory, and have 10,000 nested messages. Its sender refuses one that
// cannot be decoded, because it exceeds these limits or an option max_items, or has a string that is not UTF-8. For a request, the
// error matches [ErrNotCalled]. For a response, the caller gets a [HandlerError].
//
// A Method is immutable. Create it with [NewMethod], or generate it from a service of a schema. For the messages of protoc-gen-go,
// use package hearsayproto.
type Method[Request, Response any] struct {
	privateMethod[Request, Response]
	name         string
	isCancelable bool
	request      codec[Request]
	response     codec[Response]
	// types describes both messages to the receivers. It is nil if they check nothing.
	types *methods.Types
}

// Message is a pointer to a generated message of type T, or to one of package wire, such as wire.Empty.
type Message[T any] interface {
	*T
	encodable
}

type encodable interface {
	AppendTo(b []byte) []byte
	Unmarshal(b []byte) error
	ProtoDescriptor() (set, name string)
}

// NewMethod returns the method with a name, which all members must use for the same types. Give only the first
// two type arguments.
func NewMethod[Request, Response any, RequestPointer Message[Request], ResponsePointer Message[Response]](name string) Method[Request, Response] {
	request, response := decoding.CodecOf[Request, RequestPointer](), decoding.CodecOf[Response, ResponsePointer]()
	return methodMaker[Request, Response]{}.New(name, request, response)
}

// privateMethod gives package hearsayproto a methodMaker.
type privateMethod[Request, Response any] = private.Part[methodMaker[Request, Response]]

type methodMaker[Request, Response any] struct{}

// New is NewMethod for any codecs.
func (maker methodMaker[Request, Response]) New(
	name string, request decoding.Codec[Request], response decoding.Codec[Response],
) Method[Request, Response] {
	return Method[Request, Response]{
		privateMethod: private.New(maker),
		name:          name,
		request:       newCodec(name, request),
		response:      newCodec(name, response),
		types:         methods.TypesOf(Signature{Name: name, Request: request.Empty(), Response: response.Empty()}),
	}
}

// DescribeMethods is handled by each node that has any other handler. With an empty request it lists the names and
// types of those methods. With the name of one it returns that method, with the schemas of its messages.
var DescribeMethods = NewMethod[wire.StringValue, hearsayv1.MethodList](methods.DescribeName)

// Name returns the name of the method.
func (m Method[Request, Response]) Name() string { return m.name }

// Cancelable returns the method for a handler that should stop when nobody waits for its response. The context of
// the handler is then also cancelled when the caller cancels the call, or is gone. Callers need not know:
//
//	err := search.Cancelable().Handle(node, handler)
func (m Method[Request, Response]) Cancelable() Method[Request, Response] {
	m.isCancelable = true
	return m
}

// Handle makes a node handle the calls of the method. Call it right after [Start]: other members can call the node
// as soon as it has joined, and wait for a missing handler only in its first second.
//
// Each call runs on a goroutine of its own, up to 256 of other members at a time for each method; further calls
// wait. The context has the caller's deadline, headers and [CallerID], and is cancelled when the node stops. If
// the caller cancels, the handler continues, unless the method is [Method.Cancelable]. A nil response is an empty
// one. An error or a panic becomes a [HandlerError] at the caller, and a panic is logged, too. The handler may
// call all methods of the node. [Node.Leave] waits for it. After Close, the caller gets [ErrGone].
//
// The error matches [ErrHandled], [ErrObserver] or [ErrClosed].
func (m Method[Request, Response]) Handle(node Caller, handler func(ctx context.Context, request *Request) (*Response, error)) error {
	if m.name == "" || handler == nil {
		return node.HandleCalls(Signature{Name: m.name}, nil) // for its error
	}
	signature := Signature{Name: m.name, Request: m.request.Empty(), Response: m.response.Empty(), Cancelable: m.isCancelable}
	return node.HandleCalls(signature, func(ctx context.Context, encoded []byte) ([]byte, error) {
		request, err := m.request.decodeRequest(ctx, encoded)
		m.request.release(node, encoded)
		if err != nil {
			return nil, err
		}
		response, err := handler(ctx, request)
		if err != nil {
			return nil, err
		}
		encoded, err = m.response.encode(node, response)
		if err != nil {
			return nil, fmt.Errorf("the handler has run, but its response cannot be sent: %w", err)
		}
		if response != nil && m.response.isPooled(node) {
			methods.PassResponse(ctx)
		}
		return encoded, nil
	})
}

// Call calls the method on one member, which may be this node. The errors are those of [Method.CallEach]. An ID
// of no member, such as the "" of a key without an owner, gives [ErrGone].
func (m Method[Request, Response]) Call(ctx context.Context, node Caller, member string, request *Request) (*Response, error) {
	answers, err := m.CallEach(ctx, node, []string{member}, request)
	if err != nil {
		return nil, err
	}
	return answers[0].Response, nil
}

// CallAll is [Method.CallEach] for the live members in the node's view, the node included, sorted by ID. Members
// that join later are not called. Neither are those that the view shows as dead, although they may run on the
// other side of a partition. It also calls the members that delay their return (Member.Returning).
func (m Method[Request, Response]) CallAll(ctx context.Context, node Caller, request *Request) ([]Answer[*Response], error) {
	encoded, err := m.request.encode(node, request)
	if err != nil {
		return nil, methods.NotCalled(m.name, err)
	}
	answers, err := node.CallAll(m.withTypes(ctx, node), m.name, encoded)
	m.request.release(node, encoded)
	return m.decode(node, answers, err)
}

// CallEach calls the method on some members at the same time, and returns one answer for each, in their order. An ID
// that is repeated counts once. A nil request is an empty one. A node that has not joined waits for that first.
//
// It returns when each member has answered or is gone, or when ctx is done. Without a deadline it also gives up on
// a live member that is silent for 10 probe intervals. A member whose handler is still running does not count as
// silent.
//
// The error is nil if all answers have a response. Otherwise it names the members, and matches the errors of all
// answers: [ErrGone], [ErrNoAnswer] with the cause of ctx, [ErrNoHandler], a [HandlerError], or that of the
// decoder. If the call cannot begin there are no answers, and the error matches [ErrNotCalled] and one of
// [ErrTooLarge], [ErrObserver], [ErrClosed], the cause of ctx and the decoder's error for an invalid request. The
// answers are valid even if the error is not nil:
//
//	answers, err := count.CallAll(ctx, node, nil)
//	if len(answers) == 0 {
//		return err // the call has not begun
//	}
func (m Method[Request, Response]) CallEach(ctx context.Context, node Caller, members []string, request *Request) ([]Answer[*Response], error) {
	encoded, err := m.request.encode(node, request)
	if err != nil {
		return nil, methods.NotCalled(m.name, err)
	}
	answers, err := node.Call(m.withTypes(ctx, node), m.name, encoded, members...)
	m.request.release(node, encoded)
	return m.decode(node, answers, err)
}

// withTypes returns the context for a call. It carries the method's types through any wrapper to the node. A mock gets ctx
// itself, because its test may expect exactly that argument.
func (m Method[Request, Response]) withTypes(ctx context.Context, node Caller) context.Context {
	if m.types == nil || isGeneratedMock(node) {
		return ctx
	}
	return methods.WithOutlines(ctx, m.name, m.types.Outlines())
}

// isGeneratedMock recognises a mock such as those in gen/mocks. It calls nothing, because an unexpected call fails a test.
func isGeneratedMock(node Caller) bool {
	if _, isReal := node.(*Node); isReal {
		return false
	}
	_, hasExpectations := reflect.TypeOf(node).MethodByName("EXPECT")
	return hasExpectations
}

// decode decodes the responses. It keeps err, which an interceptor may have replaced, unless it has errors to add.
func (m Method[Request, Response]) decode(node Caller, encoded []Answer[[]byte], err error) ([]Answer[*Response], error) {
	if encoded == nil {
		return nil, err
	}
	answers := make([]Answer[*Response], len(encoded))
	for i, a := range encoded {
		if answers[i].Member, answers[i].Err = a.Member, a.Err; a.Err != nil {
			continue
		}
		if response, invalid := m.response.Decode(a.Response); invalid != nil {
			answers[i].Err, err = fmt.Errorf("cannot decode the response: %w", invalid), nil
		} else {
			answers[i].Response = response
		}
		if n, ok := node.(*Node); ok && a.Member != n.ID() { // the node's own handler may keep its response
			m.response.release(node, a.Response)
		}
	}
	if err == nil {
		err = methods.Join(answers)
	}
	return answers, err
}
