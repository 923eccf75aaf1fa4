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
	decoding.Codec[T]
	isGenerated bool
	// isChecked is true if encode refuses a message that its receivers could not decode. It is false for hearsay's own methods,
	// which only pass on values that were checked when they were written.
	isChecked bool
}

func newCodec[T any](method string, messages decoding.Codec[T]) codec[T] {
	_, hasMethods := messages.Wrap(nil).(methods.Generated)
	return codec[T]{messages, hasMethods && messages.IsGenerated(), !strings.HasPrefix(method, methods.PrivatePrefix)}
}

// isPooled reports whether the codec and a node alone see the encoded messages.
func (c codec[T]) isPooled(node Caller) bool {
	_, isReal := node.(*Node)
	return isReal && c.isGenerated
}

// encode treats nil as an empty message. It leaves a message that is too large to the node, whose error says that.
func (c codec[T]) encode(node Caller, m *T) ([]byte, error) {
	if c.Append == nil { // the Method is the zero value, which the node refuses
		return nil, nil
	}
	var buffer []byte
	if m != nil && c.isPooled(node) {
		buffer = buffers.Get(c.Wrap(m).(methods.Generated).Size())
	}
	encoded, err := c.Append(buffer, m)
	needsCheck := c.isChecked && m != nil && len(encoded) <= MaxCallBytes
	if err == nil && needsCheck {
		err = c.Check(encoded)
	}
	if err != nil {
		c.release(node, buffer)
		return nil, err
	}
	return encoded, nil
}

// release gives up an encoded message that the node no longer uses.
func (c codec[T]) release(node Caller, encoded []byte) {
	if c.isPooled(node) {
		buffers.Put(encoded)
	}
}

// decodeRequest is Decode within the budget of the node that runs a handler.
func (c codec[T]) decodeRequest(ctx context.Context, encoded []byte) (m *T, err error) {
	if !c.isGenerated {
		m, err = c.Decode(encoded)
		return m, methods.Undecodable(err)
	}
	err = methods.DecodeRequest(ctx, encoded, func() methods.Generated {
		m = new(T)
		return c.Wrap(m).(methods.Generated)
	})
	return m, err
}
