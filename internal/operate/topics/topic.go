package topics

import (
	"bytes"
	"context"
	"fmt"
	"iter"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
	"github.com/hearsay-gossip/hearsay/topic"
)

// Topic is a topic with the form of its payloads. It is immutable.
type Topic struct {
	topic.Topic[[]byte]
	// typed is nil for plain bytes.
	typed *messagejson.Type
}

// Message is a payload, or a notice that messages may have been missed.
type Message struct {
	Missed  bool
	Sender  string
	Payload []byte
	// Decoded is the JSON of an encoded Payload, or nil. Only FollowDecoded sets it.
	Decoded []byte
}

// Plain returns a topic whose payloads pass unchanged.
func Plain(name string) Topic { return Topic{Topic: topic.Bytes(name)} }

// Typed returns a topic whose payloads are JSON.
func Typed(name string, typed *messagejson.Type) Topic {
	set, message := typed.ProtoDescriptor()
	return Topic{topic.Encoded(name, set, message), typed}
}

// IsTyped reports whether the payloads are JSON.
func (t Topic) IsTyped() bool { return t.typed != nil }

// Encode returns the value to publish for a payload. An empty payload is an empty message.
func (t Topic) Encode(payload []byte) ([]byte, error) {
	if t.typed == nil {
		return payload, nil
	}
	_, name := t.typed.ProtoDescriptor()
	if len(payload) > 0 && len(bytes.TrimSpace(payload)) == 0 { // a failed step of a script must not publish
		return nil, fmt.Errorf("the payload has only white space: give the JSON of a %s", name)
	}
	encoded, err := t.typed.Encode(payload)
	if err != nil {
		example, _ := t.typed.Example()
		return nil, fmt.Errorf("the payload is not the JSON of a %s: %w; an empty one is %s", name, err, example)
	}
	return encoded, nil
}

// Follow subscribes until ctx or the node ends. The messages begin with a notice, because a client may outlive its
// subscription, and nothing was kept for it since the last one.
func (t Topic) Follow(ctx context.Context, node hearsay.AnyNode) (iter.Seq[Message], error) {
	messages, err := t.Subscribe(ctx, node)
	if err != nil {
		return nil, err
	}
	return func(yield func(Message) bool) {
		if !yield(Message{Missed: true}) {
			return
		}
		hasWarned := false
		for received := range messages {
			m, err := t.convert(received)
			if err != nil && !hasWarned {
				hasWarned = true
				node.Logger().Warn("a message does not fit the agent's schema, and counts as missed", "topic", t.Name(), "sender", received.Sender, "error", err)
			}
			if !yield(m) {
				return
			}
		}
	}, nil
}

// convert returns a notice with an error.
func (t Topic) convert(m topic.Message[[]byte]) (Message, error) {
	switch {
	case m.Missed:
		return Message{Missed: true}, nil
	case t.typed == nil:
		return Message{Sender: m.Sender, Payload: *m.Value}, nil
	}
	text, err := t.typed.Decode(*m.Value)
	if err != nil {
		return Message{Missed: true}, err
	}
	return Message{Sender: m.Sender, Payload: text}, nil
}
