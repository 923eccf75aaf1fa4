package messagejson

import (
	"bytes"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

// maxMessageBytes is where Type.Encode stops. It is the limit for a call, and above that for a topic.
const maxMessageBytes = 256 << 10

// Type is the type of a message. It is safe for concurrent use.
type Type struct {
	set, name string
	schema    func() (*Schema, error)
}

// NewType returns the type with a full name in an encoded FileDescriptorSet. If that is invalid, the conversions fail.
func NewType(set, name string) *Type {
	return &Type{set, name, sync.OnceValues(func() (*Schema, error) { return Parse(set) })}
}

// ProtoDescriptor returns the arguments of NewType, as a generated message does.
func (t *Type) ProtoDescriptor() (set, name string) { return t.set, t.name }

// Encode returns the encoded message for JSON. A text of only spaces is an empty message. It refuses a message that generated
// code could not decode. It stops with ErrTooLarge when the message is certain to be too large for a call.
func (t *Type) Encode(text []byte) ([]byte, error) {
	schema, err := t.schema()
	if err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(text)) == 0 {
		linked, err := schema.message(t.name)
		if err != nil {
			return nil, err
		}
		return nil, proto.CheckInitialized(dynamicpb.NewMessage(linked.descriptor))
	}
	encoded, err := schema.unmarshal(callStyle, t.name, text, maxMessageBytes)
	if err != nil {
		return nil, err
	}
	if rules := schema.Type(t.name); rules != nil && len(encoded) <= maxMessageBytes { // callers refuse a larger one for its size
		return encoded, rules.Check(encoded)
	}
	return encoded, nil
}

// Example returns the JSON of an empty message, which shows the fields. Unlike Decode, it does not need the required ones.
func (t *Type) Example() ([]byte, error) {
	schema, err := t.schema()
	if err != nil {
		return nil, err
	}
	return schema.example(callStyle, t.name)
}

// Decode returns an encoded message as JSON on one line. It includes the fields with zero values.
func (t *Type) Decode(encoded []byte) ([]byte, error) {
	schema, err := t.schema()
	if err != nil {
		return nil, err
	}
	return schema.marshal(callStyle, t.name, encoded)
}
