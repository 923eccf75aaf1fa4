package messagejson

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Package protojson builds a whole message, which can take hundreds of times the memory of its text. So it writes through the
// views in this file. They keep only what will be encoded, and stop when that cannot fit into a limit.

// The least that a part of a message takes in the encoding.
const (
	packedBytes = 1
	// recordBytes is for a tag, and a value or a length.
	recordBytes = 2
	// entryBytes is for an entry of a map, with its key and its value.
	entryBytes = 3 * recordBytes
)

// unmarshal returns the encoded message for its JSON. It stops with ErrTooLarge when the message is certain to have more than
// maxBytes. The result can still be larger.
func unmarshal(t *linkedType, s style, text []byte, maxBytes int) (_ []byte, err error) {
	defer catch(&err)
	message := dynamicpb.NewMessage(t.descriptor)
	r := &reader{style: s, maxBytes: maxBytes}
	options := protojson.UnmarshalOptions{
		Resolver:       anyResolver{t.types, r.view},
		RecursionLimit: 2 * limits[s].depth, // protojson counts an Any and its content
		AllowPartial:   true,                // Marshal checks
	}
	if err := options.Unmarshal(text, r.view(message)); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true, AllowPartial: t.requiresNothing}.Marshal(message)
}

// reader is the state of one conversion from JSON.
type reader struct {
	style style
	// bytes is the least that the encoding has.
	bytes    int
	maxBytes int
}

func (r *reader) take(bytes int) {
	r.bytes += bytes
	if r.bytes > r.maxBytes {
		panic(stop{fmt.Errorf("%w: it has more than %d bytes: split it", ErrTooLarge, r.maxBytes)})
	}
}

func (r *reader) view(m protoreflect.Message) view {
	if r.style == valueStyle && m.Descriptor().FullName() == fieldMaskName {
		return textMask{m, r}
	}
	return readMessage{m, r}
}

// newMessage returns the view of a new value for a field.
func (r *reader) newMessage(f protoreflect.FieldDescriptor) protoreflect.Value {
	return protoreflect.ValueOfMessage(r.view(dynamicpb.NewMessage(f.Message())))
}

// withoutView undoes newMessage, and leaves other values as they are.
func withoutView(f protoreflect.FieldDescriptor, value protoreflect.Value) protoreflect.Value {
	if f.Message() == nil {
		return value
	}
	return protoreflect.ValueOfMessage(value.Message().Interface().ProtoReflect())
}

// readMessage is the view of a message that protojson fills.
type readMessage struct {
	protoreflect.Message
	reader *reader
}

func (m readMessage) ProtoReflect() protoreflect.Message { return m }

// NewField is only called for a single message.
func (m readMessage) NewField(f protoreflect.FieldDescriptor) protoreflect.Value {
	return m.reader.newMessage(f)
}

func (m readMessage) Set(f protoreflect.FieldDescriptor, value protoreflect.Value) {
	m.Message.Set(f, withoutView(f, value))
	if m.Has(f) {
		m.reader.take(recordBytes)
	} else {
		m.Clear(f) // a zero value takes memory, too
	}
}

// Mutable is only called for a list or a map. The message gets that with its first element.
func (m readMessage) Mutable(f protoreflect.FieldDescriptor) protoreflect.Value {
	if f.IsMap() {
		return protoreflect.ValueOfMap(readMap{m.Get(f).Map(), m, f})
	}
	return protoreflect.ValueOfList(readList{m.Get(f).List(), m, f})
}

type readList struct {
	protoreflect.List
	owner readMessage
	field protoreflect.FieldDescriptor
}

func (l readList) NewElement() protoreflect.Value { return l.owner.reader.newMessage(l.field) }

func (l readList) Append(value protoreflect.Value) {
	if l.field.IsPacked() {
		l.owner.reader.take(packedBytes)
	} else {
		l.owner.reader.take(recordBytes)
	}
	l.owner.Message.Mutable(l.field).List().Append(withoutView(l.field, value))
}

type readMap struct {
	protoreflect.Map
	owner readMessage
	field protoreflect.FieldDescriptor
}

func (m readMap) NewValue() protoreflect.Value { return m.owner.reader.newMessage(m.field.MapValue()) }

func (m readMap) Has(key protoreflect.MapKey) bool { return m.owner.Get(m.field).Map().Has(key) }

func (m readMap) Set(key protoreflect.MapKey, value protoreflect.Value) {
	m.owner.reader.take(entryBytes)
	m.owner.Message.Mutable(m.field).Map().Set(key, withoutView(m.field.MapValue(), value))
}
