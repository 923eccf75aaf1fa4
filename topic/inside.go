package topic

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/state"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file gives package internal/operate/topics what it needs to read a topic with the types of other members, and to advertise a
// publisher, without adding that to the public API. Package hearsayproto makes its topics here.

// privatePart is embedded in Topic. Only this module can import package private, which unwraps it.
type privatePart[T any] = private.Part[inside[T]]

// inside has the functions that are not public.
type inside[T any] struct{}

// New is the function New for any codec.
func (i inside[T]) New(name string, messages decoding.Codec[T]) Topic[T] {
	return Topic[T]{privatePart: private.New(i), name: name, codec: messageCodec[T]{newEncodedCodec(messages.Empty().ProtoDescriptor), messages}}
}

// Records returns a topic whose subscribers get whole records, for ParseRecord.
func (inside[T]) Records(name string) Topic[[]byte] {
	return Topic[[]byte]{name: name, codec: recordCodec{}}
}

// ParseRecord returns the parts of a record. kind is 0 for plain bytes.
func (inside[T]) ParseRecord(whole []byte) (kind byte, fields, value []byte) {
	kind, fields, value, _ = record(whole).parse() // recordCodec has checked it
	return kind, fields, value
}

// TypeHash returns the hash of a member's description of a topic, or 0 if it gossips none. The node must use topics already.
func (inside[T]) TypeHash(node hearsay.AnyNode, member, topic string) (hash uint64) {
	h := nodeapi.Library[*hub](nodeapi.Of(node).Host)
	h.View(member, func(s *topicv1.State) { hash = s.Types[topic] })
	return hash
}

// Uses returns the topics that a member publishes and subscribes to, given its state. They are sorted.
func (inside[T]) Uses(types []hearsay.EncodedState) (published, subscribed []string) {
	var uses topicv1.State
	at := slices.IndexFunc(types, func(t hearsay.EncodedState) bool { return t.TypeID == stateType })
	if at < 0 || uses.Unmarshal(types[at].Message) != nil {
		return nil, nil
	}
	return slices.Sorted(maps.Keys(uses.Floors)), slices.Sorted(maps.Keys(uses.Subscriptions))
}

// stateType identifies the member state of topics.
var stateType = state.TypeID(topicv1.NewStateReplica().TypeName())

// Describe asks a member for its description of a topic.
func (inside[T]) Describe(ctx context.Context, node hearsay.Caller, member, topic string) (set, message string, hash uint64, err error) {
	encoded, err := fetchDescription(ctx, node, member, topic)
	message, set, _ = strings.Cut(encoded, "\x00")
	return set, message, wire.Key(encoded), err
}

// Advertise makes a member a publisher, as its first Topic.Publisher does.
func (inside[T]) Advertise(node hearsay.AnyNode) error {
	h, err := attachHub(node)
	if err != nil {
		return err
	}
	h.writing.Lock()
	defer h.writing.Unlock()
	return h.advertisePublisher()
}

// AwaitAdvertSpread reports whether all live members know that a node publishes. It waits for that until ctx ends, or until patience
// has passed since the first call. The node must have a publisher.
func (inside[T]) AwaitAdvertSpread(ctx context.Context, node hearsay.AnyNode, patience time.Duration) bool {
	return nodeapi.Library[*hub](nodeapi.Of(node).Host).awaitAdvert(ctx, patience)
}

// recordCodec is the codec of inside.Records.
type recordCodec struct{ bytesCodec }

func (recordCodec) decode(r record) (*[]byte, error) {
	_, _, _, err := r.parse()
	return new(bytes.Clone(r)), err
}
