package messages

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"sync"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
)

// Type is the type of a message. It is safe for concurrent use.
type Type struct {
	set, name string
	link      func() (*linked, error)
	// rules returns the type as generated decoders see it, or nil. Package protobuf does not know their limits.
	rules func() *dynamic.Type
}

// NewType returns the type with a full name in an encoded FileDescriptorSet. If that is invalid, the conversions fail.
func NewType(set, name string) *Type {
	return &Type{
		set: set, name: name,
		link:  sync.OnceValues(func() (*linked, error) { return link(set, name) }),
		rules: sync.OnceValue(func() *dynamic.Type { return dynamic.ParseType(set, name) }),
	}
}

// ProtoDescriptor returns the arguments of NewType, as a generated message does.
func (t *Type) ProtoDescriptor() (set, name string) { return t.set, t.name }

// Encode returns the encoded message for JSON. A text of only spaces is an empty message. It refuses a message that generated
// code could not decode.
func (t *Type) Encode(text []byte) ([]byte, error) {
	l, err := t.link()
	if err != nil || len(bytes.TrimSpace(text)) == 0 {
		return nil, plain(err)
	}
	message := dynamicpb.NewMessage(l.message)
	if err := (protojson.UnmarshalOptions{Resolver: l}).Unmarshal(text, message); err != nil {
		return nil, plain(err)
	}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(message)
	if err == nil && t.rules() != nil && len(encoded) <= hearsay.MaxCallBytes { // callers refuse a larger one for its size
		err = t.rules().Check(encoded)
	}
	return encoded, plain(err)
}

// Decode returns an encoded message as JSON on one line. It includes the fields with zero values.
func (t *Type) Decode(encoded []byte) ([]byte, error) {
	l, err := t.link()
	if err != nil {
		return nil, plain(err)
	}
	message := dynamicpb.NewMessage(l.message)
	if err := proto.Unmarshal(encoded, message); err != nil {
		return nil, plain(err)
	}
	if room := (room{l, maxJSONBytes}); !room.takeMessage(message) {
		return nil, fmt.Errorf("its JSON would have more than %d bytes", maxJSONBytes)
	}
	text, err := protojson.MarshalOptions{EmitUnpopulated: true, Resolver: l}.Marshal(message)
	if err != nil {
		return nil, plain(err)
	}
	var line bytes.Buffer
	err = json.Compact(&line, text) // protojson adds random spaces
	return line.Bytes(), err
}

// errorPrefix matches the start of an error of protobuf, which varies its spaces on purpose.
var errorPrefix = regexp.MustCompile(`^proto:[ \x{a0}]`)

func plain(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(errorPrefix.ReplaceAllString(err.Error(), ""))
}

// maxJSONBytes limits the names in the JSON of a message. JSON repeats them for each element of a list, so a small
// schema and a small message of another member could otherwise fill the memory.
const maxJSONBytes = 32 << 20

// room is the part of maxJSONBytes that is left.
type room struct {
	types *linked
	bytes int
}

func (r *room) take(n int) bool {
	r.bytes -= n
	return r.bytes >= 0
}

func (r *room) takeMessage(m protoreflect.Message) bool {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if !r.take(len(f.JSONName())+len(`"":null,`)) || !m.Has(f) && f.Enum() != nil && !r.takeValue(f, protoreflect.ValueOfEnum(0)) {
			return false
		}
	}
	for f, v := range m.Range {
		if f.IsExtension() {
			r.take(len(f.FullName()))
		}
		switch {
		case f.IsList():
			for i := 0; i < v.List().Len() && r.takeValue(f, v.List().Get(i)); i++ {
			}
		case f.IsMap():
			v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool { return r.takeValue(f.MapValue(), v) })
		default:
			r.takeValue(f, v)
		}
	}
	return r.take(0) && (m.Descriptor().FullName() != "google.protobuf.Any" || r.takeAny(m))
}

func (r *room) takeValue(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
	if f.Message() != nil {
		return r.takeMessage(v.Message())
	}
	if f.Enum() != nil {
		if named := f.Enum().Values().ByNumber(v.Enum()); named != nil {
			return r.take(len(named.Name()))
		}
	}
	return true
}

// takeAny counts the message within an Any, and the copy that decodes it. Package protojson reports an invalid one.
func (r *room) takeAny(m protoreflect.Message) bool {
	fields := m.Descriptor().Fields()
	content := m.Get(fields.ByNumber(2)).Bytes()
	inner, err := r.types.FindMessageByURL(m.Get(fields.ByNumber(1)).String())
	if err != nil {
		return true
	}
	message := inner.New()
	_ = proto.Unmarshal(content, message.Interface())
	return r.take(len(content)) && r.takeMessage(message)
}
