package messagejson

import (
	"bytes"
	"sync"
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
		_, _, err := schema.message(t.name)
		return nil, err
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

// Decode returns an encoded message as JSON on one line. It includes the fields with zero values.
func (t *Type) Decode(encoded []byte) ([]byte, error) {
	schema, err := t.schema()
	if err != nil {
		return nil, err
	}
	return schema.marshal(callStyle, t.name, encoded)
}
