package codegen

import (
	"encoding/binary"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Model is the input of Emit. All names, tags and sizes are computed, and it has no types
// of the protobuf compiler.
type Model struct {
	// Packages are the Go packages to write, sorted by folder.
	Packages []*Package
}

// Package is one Go package.
type Package struct {
	Path string // import path
	Name string
	Dir  string // relative to the output folder, with slashes
	// Sources are the paths of the package's .proto files.
	Sources []string
	// Descriptor is the encoded FileDescriptorSet of the sources and their imports.
	// Each file follows its imports. The files of protobuf itself are omitted, so it is
	// empty for package wire.
	Descriptor string

	Enums    []*Enum
	Messages []*Message
	Services []*Service

	// identifiers are the exported Go names, in the order in which they were assigned. Only a Check reads them.
	identifiers []identifier
}

// Service is a service of the schema with the option calls and at least one rpc. It has no Go type.
type Service struct {
	Name    string // the start of the Go names of its methods
	Source  string // path of the .proto file
	Doc     []string
	File    string // file name without ending
	Methods []Method
}

// Method is an rpc of a service. In Go it is a variable of type hearsay.Method.
type Method struct {
	Name              string // Go name
	FullName          string // the name by which members call it, such as app.v1.Cache/Drop
	Doc               []string
	Request, Response *Message
}

// Variable is the topic or the sharded map of a message. In Go it has the type topic.Topic or sharded.Declaration.
type Variable struct {
	Name     string // Go name
	FullName string // the name by which members know it, such as users/changed
	Doc      []string
	File     string // file name without ending
}

// Enum is an enum of the schema. Its Go type is an int32.
type Enum struct {
	Package *Package
	Name    string // Go name
	Source  string // path of the .proto file
	Doc     []string
	File    string // file name without ending
	Values  []EnumValue
}

// EnumValue is a value of an enum.
type EnumValue struct {
	Name   string // Go name of the constant
	Text   string // result of String
	Doc    []string
	Number int32
	// IsAlias reports whether an earlier value has the same number.
	IsAlias bool
}

// Message is a message of the schema. Its Go type is a struct.
type Message struct {
	Package  *Package
	Name     string // Go name
	FullName string // protobuf name
	Source   string // path of the .proto file
	Doc      []string
	File     string // file name without ending
	// Memory is what decoders charge for the struct, in bytes.
	Memory int
	// Fields has the fields in the order of their declaration.
	Fields []*Field
	// Wire has the fields outside of oneofs in the order of encoding, which is by number.
	// The oneofs are encoded after them.
	Wire   []*Field
	Oneofs []*Oneof
	// Replica is nil unless the message is member state, and Handles unless it is cluster state.
	Replica *Replica
	Handles *Handles
	// Topic is nil unless the message has the option topic.
	Topic *Variable
	// ShardedMap is nil unless the message has the option map.
	ShardedMap *Variable
}

// Handles has the Go names of the handles of a message of cluster state.
type Handles struct {
	File   string // file name without ending
	Name   string // the struct
	New    string // its constructor
	Bind   string // the function that creates the handles, for a store or an update
	Fields []*Handle
}

// Handle is a field of cluster state.
type Handle struct {
	Field *Field
	Name  string // in the struct of handles
	Value Type   // of a map, the type of its values
	Merge int
	// By and Expires are fields of the value, or nil.
	By, Expires *Field
	MaxBytes    int
}

// Replica has the Go names of the replica of a message.
type Replica struct {
	File   string // file name without ending
	Name   string // the type
	New    string // its constructor
	Field  string // the type of field numbers
	Change string // the type of changes
	Type   string // the variable that describes the message
	Fields []*ReplicaField
	Oneofs []ReplicaOneof
}

// ReplicaField is a field of replicated state.
type ReplicaField struct {
	*Field
	Const string // the field number
	// Slot is the number under which package state stores the field. All fields of a
	// oneof share one slot.
	Slot int
	// Set and Clear are method names. A map has SetEntry and RemoveEntry instead.
	Set, Clear, SetEntry, RemoveEntry string

	Priority, WhenDead  int
	MaxBytes, DropAfter int
}

// ReplicaOneof is a oneof of replicated state.
type ReplicaOneof struct {
	*Oneof
	Clear string // method name
	Const string // the field number of the first case
}

// Oneof is a set of fields of which at most one is set. In Go it is one struct field, which points to the wrapper of a case.
type Oneof struct {
	Name     string // the struct field
	Getter   string
	Type     string // the interface of the wrappers
	FullName string
	Doc      []string
	Cases    []*Field // sorted by number
	First    *Field   // the case that is declared first; the struct field has its place
}

// Shape is the cardinality and the kind of presence of a field.
type Shape int

const (
	// Singular fields are absent if they are zero. Messages are absent if they are nil.
	Singular Shape = iota
	// Optional fields are scalars with presence. They are absent if they are nil, and pointers unless they are bytes.
	Optional
	// Repeated fields are slices.
	Repeated
	// Map fields are Go maps.
	Map
	// Case fields belong to a oneof.
	Case
)

// Field is a field of a message.
type Field struct {
	Name      string // Go name
	ProtoName string
	Doc       []string
	Number    int
	Shape     Shape
	Type      Type // of repeated fields, the type of an element
	Tag       Tag
	// IsPacked reports whether the encoder writes all elements after one PackedTag.
	// Decoders accept both forms.
	IsPacked  bool
	PackedTag Tag
	// IsRedacted is protobuf's option debug_redact.
	IsRedacted bool
	// MaxItems is the largest number of elements, or 0 without a limit.
	MaxItems int
	// Memory is the size of an element, a map entry or the message behind a pointer, in
	// bytes, on a 64-bit machine.
	Memory int

	Getter  string
	Spare   string // the struct field that keeps a message or a wrapper for reuse while the field is absent, or empty
	Merge   string // Map: the method that decodes an entry
	Oneof   *Oneof // Case: the oneof
	Wrapper string // Case: the struct type with this field
	Key     *Field // Map: field 1 of an entry
	Element *Field // Map: field 2 of an entry
}

// isPointer reports whether the struct field points to a scalar.
func (f *Field) isPointer() bool { return f.Shape == Optional && f.Type.Kind != KindBytes }

// Tag is a field number with a wire type.
type Tag struct {
	Value uint64
	Bytes []byte // the encoded tag
}

// Type is the type of a value.
type Type struct {
	Kind    Kind
	Enum    *Enum    // KindEnum
	Message *Message // KindMessage
}

// Kind is one of protobuf's types.
type Kind int

// The kinds of values, by protobuf's names.
const (
	KindBool     = Kind(protoreflect.BoolKind)
	KindInt32    = Kind(protoreflect.Int32Kind)
	KindInt64    = Kind(protoreflect.Int64Kind)
	KindUint32   = Kind(protoreflect.Uint32Kind)
	KindUint64   = Kind(protoreflect.Uint64Kind)
	KindSint32   = Kind(protoreflect.Sint32Kind)
	KindSint64   = Kind(protoreflect.Sint64Kind)
	KindEnum     = Kind(protoreflect.EnumKind)
	KindFixed32  = Kind(protoreflect.Fixed32Kind)
	KindSfixed32 = Kind(protoreflect.Sfixed32Kind)
	KindFloat    = Kind(protoreflect.FloatKind)
	KindFixed64  = Kind(protoreflect.Fixed64Kind)
	KindSfixed64 = Kind(protoreflect.Sfixed64Kind)
	KindDouble   = Kind(protoreflect.DoubleKind)
	KindString   = Kind(protoreflect.StringKind)
	KindBytes    = Kind(protoreflect.BytesKind)
	KindMessage  = Kind(protoreflect.MessageKind)
)

// WireType is the form of an encoded value.
type WireType int

// The wire types that proto3 uses, with protobuf's numbers.
const (
	WireVarint  WireType = 0
	WireFixed64 WireType = 1
	WireBytes   WireType = 2
	WireFixed32 WireType = 5
)

// Wire returns the wire type of a single value.
func (k Kind) Wire() WireType {
	switch k {
	case KindFixed32, KindSfixed32, KindFloat:
		return WireFixed32
	case KindFixed64, KindSfixed64, KindDouble:
		return WireFixed64
	case KindString, KindBytes, KindMessage:
		return WireBytes
	default:
		return WireVarint
	}
}

// GoName returns the Go type of scalar kinds.
func (k Kind) GoName() string {
	switch k {
	case KindBool:
		return "bool"
	case KindInt32, KindSint32, KindSfixed32:
		return "int32"
	case KindInt64, KindSint64, KindSfixed64:
		return "int64"
	case KindUint32, KindFixed32:
		return "uint32"
	case KindUint64, KindFixed64:
		return "uint64"
	case KindFloat:
		return "float32"
	case KindDouble:
		return "float64"
	case KindString:
		return "string"
	default:
		panic("BUG: not a scalar kind")
	}
}

// Memory returns the size and alignment of a variable of the type, in bytes, on
// a 64-bit machine. For a message, these are the values of a pointer.
func (t Type) Memory() (size, align int) {
	switch t.Kind {
	case KindBool:
		return 1, 1
	case KindInt32, KindSint32, KindSfixed32, KindUint32, KindFixed32, KindFloat, KindEnum:
		return 4, 4
	case KindString:
		return 16, 8
	case KindBytes:
		return 24, 8
	default:
		return 8, 8
	}
}

func makeTag(number int, wire WireType) Tag {
	v := uint64(number)<<3 | uint64(wire)
	return Tag{Value: v, Bytes: binary.AppendUvarint(nil, v)}
}
