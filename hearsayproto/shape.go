package hearsayproto

import (
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// This file estimates the memory that protobuf-go takes for each field of a message, for meter.go. The sizes follow from the schema
// alone, so that all members agree, whatever their processor and their API of protoc-gen-go.

// The memory of the parts of a message on a 64-bit machine, in bytes.
const (
	wordBytes      = 8
	stringBytes    = 2 * wordBytes
	interfaceBytes = 2 * wordBytes
	sliceBytes     = 3 * wordBytes
	// headerBytes is for the hidden fields of a struct, such as the unknown fields.
	headerBytes = 8 * wordBytes
	// A Go map begins with a header and room for some entries, and grows by doubling.
	mapHeaderBytes  = 8 * wordBytes
	firstMapEntries = 8
	// extensionBytes is for the Go map in which a message keeps its extensions.
	extensionBytes = 512
)

// shape has the memory of the fields of a message type.
type shape struct {
	descriptor protoreflect.MessageDescriptor
	// fields is immutable.
	fields map[protowire.Number]*field
	// extensions has a *field for each protowire.Number that an input has used, and that the program has an extension for.
	extensions sync.Map
}

// field has the memory that a field takes beyond its place in the struct.
type field struct {
	// wireType is that of one value.
	wireType protowire.Type
	isList   bool
	isMap    bool
	// isPackable is true for a list of numbers.
	isPackable bool
	// firstBytes is for the first value in a message.
	firstBytes int
	// valueBytes is for each value. It includes the struct of a message.
	valueBytes int
	// inner returns the shape of a message, of a group or of an entry. It is nil for other values. Schemas can be recursive.
	inner func() *shape
}

// shapes has a *shape for each protoreflect.MessageDescriptor.
var shapes sync.Map

func shapeOf(d protoreflect.MessageDescriptor) *shape {
	found, ok := shapes.Load(d)
	if !ok {
		found, _ = shapes.LoadOrStore(d, newShape(d))
	}
	return found.(*shape)
}

func newShape(d protoreflect.MessageDescriptor) *shape {
	s := &shape{descriptor: d, fields: map[protowire.Number]*field{}}
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		s.fields[f.Number()] = newField(f)
	}
	return s
}

// structBytes returns the size of the struct of a message, or 0 for nil.
func structBytes(d protoreflect.MessageDescriptor) int {
	if d == nil {
		return 0
	}
	bytes := headerBytes
	for i := range d.Fields().Len() {
		bytes += bytesInStruct(d.Fields().Get(i))
	}
	return bytes
}

func bytesInStruct(f protoreflect.FieldDescriptor) int {
	switch oneof := f.ContainingOneof(); {
	case f.IsList():
		return sliceBytes
	case oneof == nil || oneof.IsSynthetic():
		return max(bytesOfValue(f), wordBytes) // for a pointer, or padding
	case oneof.Fields().Get(0) == f:
		return interfaceBytes
	}
	return 0 // the cases of a oneof share one field
}

// bytesOfValue returns the size of one value in a slice.
func bytesOfValue(f protoreflect.FieldDescriptor) int {
	switch f.Kind() {
	case protoreflect.BoolKind:
		return 1
	case protoreflect.EnumKind, protoreflect.FloatKind, protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Sint32Kind,
		protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return 4
	case protoreflect.StringKind:
		return stringBytes
	case protoreflect.BytesKind:
		return sliceBytes
	}
	return wordBytes
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return protowire.Fixed32Type
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}

func newField(d protoreflect.FieldDescriptor) *field {
	f := &field{wireType: wireTypeOf(d.Kind()), isList: d.IsList(), isMap: d.IsMap()}
	if d.Message() != nil {
		f.inner = sync.OnceValue(func() *shape { return shapeOf(d.Message()) })
	}
	f.isPackable = f.isList && f.inner == nil && f.wireType != protowire.BytesType
	switch {
	case d.IsMap():
		entryBytes := max(bytesOfValue(d.MapKey()), wordBytes) + max(bytesOfValue(d.MapValue()), wordBytes)
		f.firstBytes = mapHeaderBytes + firstMapEntries*entryBytes
		f.valueBytes = 2*entryBytes + structBytes(d.MapValue().Message())
	case d.ContainingMessage().IsMapEntry(): // the map has paid, because an entry that lacks its value gets an empty one
	case d.IsList(), d.HasPresence(): // the latter has a pointer to its value, or to the wrapper of a oneof
		f.valueBytes = bytesOfValue(d) + structBytes(d.Message())
	}
	if d.IsExtension() {
		f.firstBytes = extensionBytes
	}
	return f
}

// field returns the field or the extension with a number, or nil. It asks the registry that the decoder asks.
func (s *shape) field(number protowire.Number) *field {
	if f := s.fields[number]; f != nil || !s.descriptor.ExtensionRanges().Has(number) {
		return f
	}
	if found, ok := s.extensions.Load(number); ok {
		return found.(*field)
	}
	extension, err := protoregistry.GlobalTypes.FindExtensionByNumber(s.descriptor.FullName(), number)
	if err != nil {
		return nil
	}
	f := newField(extension.TypeDescriptor())
	s.extensions.Store(number, f)
	return f
}

// accepts reports whether a record with a wire type belongs to the field. The decoder keeps any other as an unknown field.
func (f *field) accepts(wireType protowire.Type) bool {
	if f.isPackable && wireType == protowire.BytesType {
		return true
	}
	return wireType == f.wireType
}
