package wirejson

import (
	"bytes"
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay/internal/basics/compactjson"
	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/internal/descriptor"
)

// Message is implemented by pointers to all generated messages.
type Message interface {
	// AppendTo appends the encoded message to b.
	AppendTo(b []byte) []byte
	// UnmarshalLimits replaces the message by the decoded b.
	UnmarshalLimits(b []byte, limits wire.Limits) error
	// Reset empties the message.
	Reset()
	// ProtoDescriptor returns an encoded FileDescriptorSet and the full name of the
	// message.
	ProtoDescriptor() (set, name string)
}

// noRequiredFields holds because the generator refuses them. It saves a walk through the message in each step of a conversion.
const noRequiredFields = true

// Options are options for the JSON text. The functions Marshal and Unmarshal use the zero
// value.
type Options struct {
	// Indent is the indentation for each level. With an indentation, each field and element
	// has its own line. The default is a single line.
	Indent string
	// ProtoNames writes the field names of the schema, such as node_id, instead of the JSON
	// names, such as nodeId. Unmarshal accepts both.
	ProtoNames bool
	// Unpopulated also writes absent fields as null, zero or an empty list. It does not
	// write optional fields and fields of oneofs.
	Unpopulated bool
	// IgnoreUnknown makes Unmarshal skip unknown field names. By default they are errors.
	IgnoreUnknown bool
}

// Marshal returns m as JSON on one line. Equal messages have equal JSON. It returns an error
// if a string is not UTF-8, a time is out of range or an Any cannot be decoded.
func Marshal(m Message) ([]byte, error) { return Options{}.Marshal(m) }

// Unmarshal replaces m by the message in the JSON text b. After an error m is empty. If a
// field has more elements than its option max_items, the error is wire.ErrLimit. There are
// no other limits: m may take a few dozen times the memory of b.
func Unmarshal(b []byte, m Message) error { return Options{}.Unmarshal(b, m) }

// Marshal returns m as JSON with the options o. Equal messages have equal JSON. It returns an
// error if a string is not UTF-8, a time is out of range or an Any cannot be decoded.
func (o Options) Marshal(m Message) ([]byte, error) {
	d, types, err := descriptor.WithTypes(m)
	if err != nil {
		return nil, fmt.Errorf("wirejson: %w", err)
	}
	dynamic := dynamicpb.NewMessage(d)
	if err := (proto.UnmarshalOptions{AllowPartial: noRequiredFields}).Unmarshal(m.AppendTo(nil), dynamic); err != nil {
		return nil, fmt.Errorf("wirejson: %w", err)
	}
	options := protojson.MarshalOptions{
		UseProtoNames: o.ProtoNames, EmitUnpopulated: o.Unpopulated, Resolver: types, AllowPartial: noRequiredFields,
	}
	text, err := options.Marshal(dynamic)
	if err != nil {
		return nil, fmt.Errorf("wirejson: %w", err)
	}
	if o.Indent == "" {
		return compactjson.InPlace(text), nil
	}
	var b bytes.Buffer
	err = json.Indent(&b, text, "", o.Indent)
	return b.Bytes(), err
}

// Unmarshal replaces m by the message in the JSON text b, with the options o. After an error m
// is empty. If a field has more elements than its option max_items, the error is
// wire.ErrLimit.
func (o Options) Unmarshal(b []byte, m Message) error {
	m.Reset()
	d, types, err := descriptor.WithTypes(m)
	if err != nil {
		return fmt.Errorf("wirejson: %w", err)
	}
	dynamic := dynamicpb.NewMessage(d)
	options := protojson.UnmarshalOptions{DiscardUnknown: o.IgnoreUnknown, Resolver: types, AllowPartial: noRequiredFields}
	if err := options.Unmarshal(b, dynamic); err != nil {
		return fmt.Errorf("wirejson: %w", err)
	}
	raw, err := proto.MarshalOptions{AllowPartial: noRequiredFields}.Marshal(dynamic)
	if err != nil {
		return fmt.Errorf("wirejson: %w", err)
	}
	if err := m.UnmarshalLimits(raw, wire.Unlimited); err != nil {
		return fmt.Errorf("wirejson: %w", err)
	}
	return nil
}
