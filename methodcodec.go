package hearsay

import (
	"context"
	"errors"
	"reflect"

	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/wire"
)

// codec encodes and decodes the requests or the responses of a Method.
//
// Their buffers are reused only between a generated message and a *Node. A wrapper, a mock or a message that was written by hand
// may keep what it gets.
type codec[T any] struct {
	message     func(*T) encodable
	isGenerated bool
}

func codecOf[T any, Pointer Message[T]]() codec[T] {
	c := codec[T]{message: func(m *T) encodable { return Pointer(m) }}
	_, c.isGenerated = c.message(nil).(methods.Generated)
	if t := reflect.TypeFor[T](); t.Kind() == reflect.Struct {
		for i := range t.NumField() { // a type that embeds a generated message can replace its methods
			c.isGenerated = c.isGenerated && !t.Field(i).Anonymous
		}
	}
	return c
}

// isPooled reports whether the codec and a node alone see the encoded messages.
func (c codec[T]) isPooled(node Caller) bool {
	_, isReal := node.(*Node)
	return isReal && c.isGenerated
}

// encode returns nil for a nil message.
func (c codec[T]) encode(node Caller, m *T) []byte {
	switch {
	case m == nil || c.message == nil:
		return nil
	case c.isPooled(node):
		return c.message(m).AppendTo(buffers.Get(c.message(m).(methods.Generated).Size()))
	}
	return c.message(m).AppendTo(nil)
}

// release gives up an encoded message that the node no longer uses.
func (c codec[T]) release(node Caller, encoded []byte) {
	if c.isPooled(node) {
		buffers.Put(encoded)
	}
}

// decode begins with Unmarshal, which is the only method that each Message has. It leaves a generated one empty after an error.
func (c codec[T]) decode(encoded []byte) (*T, error) {
	m := new(T)
	err := c.message(m).Unmarshal(encoded)
	if errors.Is(err, wire.ErrLimit) {
		_, err = decoding.Merge(c.message(m), encoded)
	}
	return m, err
}

// decodeRequest is decode within the budget of the node that runs a handler.
func (c codec[T]) decodeRequest(ctx context.Context, encoded []byte) (m *T, err error) {
	if !c.isGenerated {
		m, err = c.decode(encoded)
		return m, methods.Undecodable(err)
	}
	err = methods.DecodeRequest(ctx, encoded, func() methods.Generated {
		m = new(T)
		return c.message(m).(methods.Generated)
	})
	return m, err
}
