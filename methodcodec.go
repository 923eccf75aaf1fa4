package hearsay

import (
	"context"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/buffers"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
)

// codec encodes and decodes the requests or the responses of a Method.
//
// Their buffers are reused only between a generated message and a *Node. A wrapper, a mock or a message that was written by hand
// may keep what it gets.
type codec[T any] struct {
	message     func(*T) encodable
	isGenerated bool
	// checker refuses a message that its receivers could not decode. It is nil for hearsay's own methods, which only pass on
	// values that were checked when they were written.
	checker *decoding.Checker
}

func codecOf[T any, Pointer Message[T]](method string) codec[T] {
	c := codec[T]{message: func(m *T) encodable { return Pointer(m) }}
	_, hasMethods := c.message(nil).(methods.Generated)
	c.isGenerated = hasMethods && decoding.IsGenerated[T]()
	if !strings.HasPrefix(method, methods.PrivatePrefix) {
		c.checker = decoding.NewChecker[T, Pointer]()
	}
	return c
}

// isPooled reports whether the codec and a node alone see the encoded messages.
func (c codec[T]) isPooled(node Caller) bool {
	_, isReal := node.(*Node)
	return isReal && c.isGenerated
}

// encode returns nil for a nil message. It leaves a message that is too large to the node, whose error says that.
func (c codec[T]) encode(node Caller, m *T) ([]byte, error) {
	encoded := c.encodeUnchecked(node, m)
	if m == nil || c.checker == nil || len(encoded) > MaxCallBytes {
		return encoded, nil
	}
	if err := c.checker.Check(encoded); err != nil {
		c.release(node, encoded)
		return nil, err
	}
	return encoded, nil
}

func (c codec[T]) encodeUnchecked(node Caller, m *T) []byte {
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

func (c codec[T]) decode(encoded []byte) (*T, error) {
	m := new(T)
	err := c.message(m).Unmarshal(encoded)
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
