package methods

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Protobuf would silently misread a field whose type differs between caller and receiver. So a typed caller sends the outlines of
// its request and response (see package layout), and the receiver checks both messages if its own outlines differ.
//
// The caller puts the outlines into its context with WithOutlines. The Pipeline appends them to the headers as a trailer, and cuts
// that off before a handler runs. Types.Guard then compares them. A trailer is its length as a varint, and then:
//
//	stamp     four bytes: see stampOf
//	outlines  the length of the request's outline as a varint, that outline, and the outline of the response
//
// So a trailer has the form of the name of a header without a value.

// ownPrefix begins the names of hearsay's own methods. Their types never change incompatibly, so they send no outlines.
const ownPrefix = "hearsay."

// Types has the field types of a method's messages. It is safe for concurrent use. nil stands for a method that is not checked.
type Types struct {
	method string
	// schema parses the descriptors at the first use, and not when a program starts.
	schema func() *schema
}

// schema is the parsed form of a method's descriptors. It is immutable.
type schema struct {
	// request has the names and types of the request's fields.
	request *layout.Message
	// response has those of the response.
	response *layout.Message
	// outlines describes both to another member.
	outlines []byte
}

// TypesOf returns the types of a method, or nil if it takes plain bytes or is one of hearsay's own.
func TypesOf(method Signature) *Types {
	if method.Request == nil || method.Response == nil || strings.HasPrefix(method.Name, ownPrefix) {
		return nil
	}
	return &Types{method.Name, sync.OnceValue(func() *schema {
		s := &schema{request: layout.ParseRoot(method.Request), response: layout.ParseRoot(method.Response)}
		s.outlines = append(appendText(nil, s.request.Outline()), s.response.Outline()...)
		return s
	})}
}

// DescribedOutlines returns the outlines of a method for which the program has no generated code, or nil for plain bytes.
func DescribedOutlines(method string, request, response Described) []byte {
	if request.Name == "" {
		return nil
	}
	return TypesOf(Signature{Name: method, Request: request, Response: response}).Outlines()
}

// Described is the type of a message, as a member or a schema file describes it.
type Described struct {
	// Set is an encoded FileDescriptorSet.
	Set []byte
	// Name is the full name of the message.
	Name string
}

// ProtoDescriptor implements layout.Generated.
func (d Described) ProtoDescriptor() (set, name string) { return string(d.Set), d.Name }

// Outlines returns the argument for WithOutlines, which must not be changed.
func (t *Types) Outlines() []byte {
	if t == nil {
		return nil
	}
	return t.schema().outlines
}

// typeRemedy ends the errors of Guard.
const typeRemedy = "give the field one type in both schemas, and add a field with a new number for the other type"

// Guard returns a handler that refuses a request which handle would misread, and withholds a response which the caller would.
// Only the fields that a message uses count. A call without outlines is not checked.
func (t *Types) Guard(handle Handler) Handler {
	if t == nil {
		return handle
	}
	return func(ctx context.Context, request []byte) ([]byte, error) {
		h := handlingOf(ctx)
		if h == nil || len(h.outlines) == 0 || bytes.Equal(h.outlines, t.Outlines()) {
			return handle(ctx, request)
		}
		callersRequest, callersResponse := splitOutlines(h.outlines)
		conflict, ok := t.schema().request.CheckTransient(layout.ParseOutline(callersRequest), request)
		if !ok {
			return nil, Undecodable(fmt.Errorf("the caller of %q has sent field %v: %s", t.method, conflict, typeRemedy))
		}
		response, err := handle(ctx, request)
		if err != nil {
			return nil, err
		}
		conflict, ok = layout.ParseOutline(callersResponse).CheckTransient(t.schema().response, response)
		if !ok {
			return nil, fmt.Errorf("the handler of %q has run, but its response has field %v: %s", t.method, conflict, typeRemedy)
		}
		return response, nil
	}
}

// splitOutlines returns two empty outlines, which conflict with nothing, if its argument is malformed.
func splitOutlines(outlines []byte) (request, response []byte) {
	request, next := wire.Bytes(outlines, 0)
	if next < 0 {
		return nil, nil
	}
	return request, outlines[next:]
}

// outlinesKey is the key of the *typedContext in a context.
type outlinesKey struct{}

// typedContext is the context of a typed call.
type typedContext struct {
	context.Context
	// method is the name of the called method. An interceptor or a wrapper can call others with the same context.
	method string
	// outlines is a result of Types.Outlines.
	outlines []byte
}

// Value implements context.Context.
func (c *typedContext) Value(key any) any {
	if key == (outlinesKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// WithOutlines returns a context whose calls of a method carry outlines, unless no call has room for these.
func WithOutlines(ctx context.Context, method string, outlines []byte) context.Context {
	if len(outlines) == 0 || len(outlines) > calls.MaxHeaderBytes {
		return ctx
	}
	return &typedContext{ctx, method, outlines}
}

// OutlinesOf returns the outlines that a context has for the calls of a method, or nil.
func OutlinesOf(ctx context.Context, method string) []byte {
	if typed, ok := ctx.Value(outlinesKey{}).(*typedContext); ok && typed.method == method {
		return typed.outlines
	}
	return nil
}

// stampBytes is the size of an encoded result of stampOf.
const stampBytes = 4

// stampOf ties a trailer to its call. A private method keeps the trailer among its headers, which pass on to each call that it makes.
func stampOf(method, caller string) uint32 { return 31*state.TypeID(method) + state.TypeID(caller) }

// withTrailer returns a context whose headers end with the outlines that ctx has for a method. The application's headers can use
// all of their limit: a trailer that does not fit is left out.
func withTrailer(ctx context.Context, method, caller string) context.Context {
	outlines := OutlinesOf(ctx, method)
	if outlines == nil {
		return ctx
	}
	own, size := headersOf(ctx), stampBytes+len(outlines)
	all := append(make(headers, 0, len(own)+binary.MaxVarintLen16+size), own...)
	all = binary.AppendUvarint(all, uint64(size))
	all = binary.LittleEndian.AppendUint32(all, stampOf(method, caller))
	all = append(all, outlines...)
	if len(all) > calls.MaxHeaderBytes {
		return ctx
	}
	return context.WithValue(ctx, headersKey{}, &all)
}

// takeTrailer removes the trailer from the headers, and keeps its outlines if they belong to this call.
func (h *handling) takeTrailer() {
	var trailer []byte
	h.headers, trailer = h.headers.cutTrailer()
	if len(trailer) > stampBytes && binary.LittleEndian.Uint32(trailer) == stampOf(h.Method, h.caller) {
		h.outlines = trailer[stampBytes:]
	}
}

// cutTrailer returns the application's headers, and the content of the trailer or nil.
func (h headers) cutTrailer() (own headers, trailer []byte) {
	for i := 0; i >= 0 && i < len(h); {
		name, next := wire.Bytes(h, i)
		if next < 0 {
			break
		}
		if next == len(h) {
			return h[:i], name
		}
		_, i = wire.Bytes(h, next)
	}
	return h, nil
}
