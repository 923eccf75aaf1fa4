package methods

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/wire"
)

// headers has names and values in turn, each after its length as a varint. A trailer can follow: see types.go. It is immutable.
type headers []byte

// headersKey is the key of the *headers in a context.
type headersKey struct{}

// all iterates over the names and values, up to the first that is malformed.
func (h headers) all(yield func(name, value []byte) bool) {
	for i := 0; i < len(h); {
		var name, value []byte
		name, i = wire.Bytes(h, i)
		if i < 0 {
			return
		}
		value, i = wire.Bytes(h, i)
		if i < 0 || !yield(name, value) {
			return
		}
	}
}

func appendText[T string | []byte](h headers, text T) headers {
	return append(binary.AppendUvarint(h, uint64(len(text))), text...)
}

func headersOf(ctx context.Context) headers {
	if h, ok := ctx.Value(headersKey{}).(*headers); ok {
		return *h
	}
	return nil
}

// WithHeader is that of package hearsay.
func WithHeader(ctx context.Context, name, value string) context.Context {
	old := headersOf(ctx)
	next := make(headers, 0, len(old)+len(name)+len(value)+2)
	for otherName, otherValue := range old.all {
		if !strings.EqualFold(string(otherName), name) {
			next = appendText(appendText(next, otherName), otherValue)
		}
	}
	if value != "" {
		next = appendText(appendText(next, name), value)
	}
	return context.WithValue(ctx, headersKey{}, &next)
}

// WithEncodedHeaders returns a context with a result of EncodedHeaders, which another member has sent.
func WithEncodedHeaders(ctx context.Context, encoded []byte) context.Context {
	if len(encoded) == 0 {
		return ctx
	}
	return context.WithValue(ctx, headersKey{}, new(headers(encoded)))
}

// Header is that of package hearsay.
func Header(ctx context.Context, name string) string {
	for otherName, value := range headersOf(ctx).all {
		if strings.EqualFold(string(otherName), name) {
			return string(value)
		}
	}
	return ""
}

// EncodedHeaders returns the headers of a context for a call, or nil and an error.
func EncodedHeaders(ctx context.Context) ([]byte, error) {
	h := headersOf(ctx)
	if len(h) > calls.MaxHeaderBytes {
		return nil, fmt.Errorf("%w: the headers have %d bytes, and the limit is %d: move large values into the request",
			membership.ErrCallTooLarge, len(h), calls.MaxHeaderBytes)
	}
	return h, nil
}
