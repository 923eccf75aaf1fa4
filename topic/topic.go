package topic

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
)

// Topic is the name of a topic and the type of its messages. It is immutable, and publishers and subscribers use the
// same variable. A name has 1 to 90 bytes of UTF-8, without control characters.
type Topic[T any] struct {
	privatePart[T]
	// name identifies the topic in the cluster. It is validated at each use, so that the constructors need not return an error.
	name  string
	codec codec[T]
}

// Message is a published value, or a notice.
type Message[T any] struct {
	// Missed marks a notice: the subscription may have missed messages that any member has published up to now.
	// The other fields are then empty.
	Missed bool
	// Sender is the ID of the member that published the value.
	Sender string
	// Value belongs to the receiver.
	Value *T
}

// New returns a topic of generated messages, or of those of package wire. Give only the first type argument. For the
// messages of protoc-gen-go, use package hearsayproto.
func New[T any, Pointer hearsay.Message[T]](name string) Topic[T] {
	return inside[T]{}.New(name, decoding.CodecOf[T, Pointer]())
}

// Bytes returns a topic of plain bytes. Its subscribers get the messages of typed publishers in their encoded form.
// A typed subscriber cannot check plain bytes, and gets a notice instead.
func Bytes(name string) Topic[[]byte] {
	return Topic[[]byte]{name: name, codec: bytesCodec{}}
}

// Encoded is [New] for a program that learns the schema when it runs. Its values are encoded messages. The last two
// arguments are an encoded FileDescriptorSet and the full name of a message, as ProtoDescriptor returns them. Fields
// that the set does not describe are not checked.
func Encoded(name, descriptorSet, messageName string) Topic[[]byte] {
	return Topic[[]byte]{name: name, codec: newDynamicCodec(descriptorSet, messageName)}
}

// Name returns the name of the topic.
func (t Topic[T]) Name() string { return t.name }

// Publisher returns a publisher on a node, which need not have joined yet. It needs no closing, and all publishers of
// a topic on one node share one order. The error matches hearsay.ErrObserver on an observer, and hearsay.ErrClosed
// once the node leaves.
//
// The first publisher of a process announces that it publishes, and from then on its crash gives subscribers a notice. A node
// that is cut off cannot announce that, so open publishers when the program starts, and only on members that need them.
func (t Topic[T]) Publisher(node hearsay.AnyNode) (*Publisher[T], error) {
	h, err := t.hubOf(node)
	if err != nil {
		return nil, t.failure("publish", err)
	}
	// Flush reports only losses after head.
	o, head, err := h.openOutbox(t.name)
	if err != nil {
		return nil, t.failure("publish", err)
	}
	h.describe(t.name, t.codec.describe()) // a publisher has no end
	p := &Publisher[T]{topic: t, outbox: o}
	p.flushed.Store(head)
	return p, nil
}

// Subscribe returns the messages that members publish from now on, including this one. It does not wait for other
// members: a notice covers what they publish before they learn of the subscription.
//
// Range over the result once. The subscription ends when the loop exits, ctx is done, or the node stops.
// Each subscription has its own bounded queue, so a slow loop delays nobody, and gets a notice if the queue overflows.
// The errors are those of [Topic.Publisher].
func (t Topic[T]) Subscribe(ctx context.Context, node hearsay.AnyNode) (iter.Seq[Message[T]], error) {
	h, err := t.hubOf(node)
	if err != nil {
		return nil, t.failure("subscribe", err)
	}
	s, err := h.subscribe(t.name)
	if err != nil {
		return nil, t.failure("subscribe", err)
	}
	release := h.describe(t.name, t.codec.describe())
	ctx, cancel := context.WithCancel(ctx)
	node.Go(func() {
		_ = node.WaitSignal(ctx, nil) // every reason ends the subscription
		h.unsubscribe(s)
		release()
	})
	return func(yield func(Message[T]) bool) {
		defer cancel()
		for {
			d, ok := s.next(ctx)
			if !ok || !yield(t.message(h, d)) {
				return
			}
		}
	}, nil
}

// message decodes an entry of a subscription's queue. A message that cannot be decoded becomes a notice.
func (t Topic[T]) message(h *hub, d delivery) Message[T] {
	if d.isNotice() {
		return Message[T]{Missed: true}
	}
	value, err := t.codec.decode(d.record)
	if err != nil {
		h.reportUnreadable(t.name, d.sender, err)
		return Message[T]{Missed: true}
	}
	return Message[T]{Sender: d.sender, Value: value}
}

// hubOf checks the topic and the node, and returns the hub, which holds the state of all topics of that node.
func (t Topic[T]) hubOf(node hearsay.AnyNode) (*hub, error) {
	switch {
	case !isValidName(t.name):
		return nil, fmt.Errorf(`invalid name: use 1 to %d bytes of UTF-8 without control characters, such as "users/changed"`, maxNameBytes)
	case node == nil:
		return nil, errors.New("the node is nil: pass the result of hearsay.Start")
	case node.Observer():
		return nil, fmt.Errorf("topics need a member: %w", errortext.Cause(hearsay.ErrObserver))
	}
	return attachHub(node)
}

func isValidName(name string) bool {
	if name == "" || len(name) > maxNameBytes {
		return false
	}
	return utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl)
}

// failure returns the error of a public method, with the action and the topic's name before the cause.
func (t Topic[T]) failure(action string, cause error) error {
	return fmt.Errorf("topic: %s %.100q: %w", action, t.name, errortext.Cause(cause))
}
