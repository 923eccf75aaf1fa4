package dynamic

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/data/rawproto"
)

// Kind is the type of a field, with the numbers of descriptor.proto.
type Kind uint8

// The kinds.
const (
	KindDouble Kind = iota + 1
	KindFloat
	KindInt64
	KindUint64
	KindInt32
	KindFixed64
	KindFixed32
	KindBool
	KindString
	kindGroup
	KindMessage
	KindBytes
	KindUint32
	KindEnum
	KindSfixed32
	KindSfixed64
	KindSint32
	KindSint64
)

var kinds = [...]struct {
	name     string
	wireType rawproto.WireType
	plain    Kind
}{
	KindDouble:   {"double", rawproto.Fixed64, KindDouble},
	KindFloat:    {"float", rawproto.Fixed32, KindFloat},
	KindInt64:    {"int64", rawproto.Varint, KindInt64},
	KindUint64:   {"uint64", rawproto.Varint, KindUint64},
	KindInt32:    {"int32", rawproto.Varint, KindInt32},
	KindFixed64:  {"fixed64", rawproto.Fixed64, KindUint64},
	KindFixed32:  {"fixed32", rawproto.Fixed32, KindUint32},
	KindBool:     {"bool", rawproto.Varint, KindBool},
	KindString:   {"string", rawproto.Bytes, KindString},
	KindMessage:  {"message", rawproto.Bytes, KindMessage},
	KindBytes:    {"bytes", rawproto.Bytes, KindBytes},
	KindUint32:   {"uint32", rawproto.Varint, KindUint32},
	KindEnum:     {"enum", rawproto.Varint, KindEnum},
	KindSfixed32: {"sfixed32", rawproto.Fixed32, KindInt32},
	KindSfixed64: {"sfixed64", rawproto.Fixed64, KindInt64},
	KindSint32:   {"sint32", rawproto.Varint, KindInt32},
	KindSint64:   {"sint64", rawproto.Varint, KindInt64},
}

// Plain returns the kind that is named like the Go type: KindInt32 for KindSint32, for example.
func (k Kind) Plain() Kind { return kinds[k].plain }

func (k Kind) wireType() rawproto.WireType { return kinds[k].wireType }

// Merge is the option merge of annotations.proto.
type Merge uint64

// The merge rules.
const (
	MergeLast Merge = iota
	MergeMax
	MergeMin
	MergeSum
)

// String returns the name of the rule without its prefix, in lower case.
func (m Merge) String() string {
	if m > MergeSum {
		return fmt.Sprint(uint64(m))
	}
	return [...]string{"last", "max", "min", "sum"}[m]
}

// Type is the type of a message. It is immutable.
type Type struct {
	Name string
	// Fields is sorted by number.
	Fields []*Field

	isMapEntry bool
}

// Field returns the field with a number, or nil.
func (t *Type) Field(number uint32) *Field {
	i, ok := slices.BinarySearchFunc(t.Fields, number, func(f *Field, number uint32) int { return cmp.Compare(f.Number, number) })
	if !ok {
		return nil
	}
	return t.Fields[i]
}

// Named returns the field with a name, or nil.
func (t *Type) Named(name string) *Field {
	for _, f := range t.Fields {
		if f.Name == name {
			return f
		}
	}
	return nil
}

// Field is a field of a message.
type Field struct {
	Name string
	// JSONName is the name in JSON, which also accepts Name. It can be any text. Well-known types have none.
	JSONName string
	Number   uint32
	Kind     Kind
	// Type is set for KindMessage.
	Type *Type
	// IsRepeated is also true for a map. HasPresence reports whether a zero value differs from none.
	IsRepeated, HasPresence bool

	// The options of annotations.proto.
	MaxItems, MaxBytes int
	Merge              Merge
	By, Expires        string

	typeName string
	enum     enum
	// oneof is the index of the field's oneof plus 1, or 0.
	oneof      uint64
	isExpanded bool
	// isGroup is true for a message that is encoded between two tags, without a length.
	isGroup    bool
	isRequired bool
	skipsUTF8  bool
}

func (f *Field) wireType() rawproto.WireType {
	if f.isGroup {
		return rawproto.Group
	}
	return f.Kind.wireType()
}

// Key returns the key of a map, or nil for another field.
func (f *Field) Key() *Field {
	if f.IsRepeated && f.Type != nil && f.Type.isMapEntry {
		return f.Type.Fields[0]
	}
	return nil
}

// Value returns the value of a map, or else the field itself.
func (f *Field) Value() *Field {
	if f.Key() != nil {
		return f.Type.Fields[1]
	}
	return f
}

// TypeName returns the type of one element, as a schema writes it.
func (f *Field) TypeName() string {
	if f.Kind == KindMessage || f.Kind == KindEnum {
		return f.typeName
	}
	return kinds[f.Kind].name
}

// enum has the names of the values of an enum, by number. JSON shows the first, and accepts the aliases that follow.
type enum map[int32][]string

// Reads reports whether the type of f has all the fields and enum values that the type of another field has, with the
// same meaning and no lower limits. Names do not count.
func (f *Field) Reads(other *Field) bool { return comparison{visited: typePairs{}}.extends(f, other) }

// Extends is Reads for JSON: those fields and enum values must also have the same names.
func (f *Field) Extends(other *Field) bool {
	return comparison{visited: typePairs{}, comparesNames: true}.extends(f, other)
}

// comparison is the state of Reads or Extends.
type comparison struct {
	// visited ends the comparison of recursive types.
	visited       typePairs
	comparesNames bool
}

type typePairs map[[2]*Type]bool

// maxComparedPairs is far more than two versions of one schema have.
const maxComparedPairs = 1 << 16

func (c comparison) extends(f, other *Field) bool {
	if f.Kind.Plain() != other.Kind.Plain() || len(c.visited) > maxComparedPairs {
		return false
	}
	for number, names := range other.enum {
		isRenamed := c.comparesNames && !slices.Equal(f.enum[number], names)
		if f.enum[number] == nil || isRenamed {
			return false
		}
	}
	pair := [2]*Type{f.Type, other.Type}
	if f.Type == other.Type || c.visited[pair] {
		return true
	}
	c.visited[pair] = true
	if isWellKnown(f.Type) || isWellKnown(other.Type) {
		return false
	}
	for _, theirs := range other.Type.Fields {
		ours := f.Type.Field(theirs.Number)
		if ours == nil || ours.Kind != theirs.Kind || ours.IsRepeated != theirs.IsRepeated {
			return false
		}
		isStricter := ours.MaxItems != 0 && (theirs.MaxItems == 0 || ours.MaxItems < theirs.MaxItems)
		hasNames := ours.Name == theirs.Name && ours.JSONName == theirs.JSONName
		isRenamed := c.comparesNames && !hasNames
		if isStricter || isRenamed || !c.extends(ours, theirs) {
			return false
		}
	}
	return true
}
