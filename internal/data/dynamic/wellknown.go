package dynamic

import (
	"sync"

	"github.com/hearsay-gossip/hearsay/wire"
)

// The names of well-known types.
const (
	wellKnownPrefix = "google.protobuf."
	TimestampName   = wellKnownPrefix + "Timestamp"
	valueName       = wellKnownPrefix + "Value"
	nullValueName   = wellKnownPrefix + "NullValue"
)

var nullValue = enum{0: {"NULL_VALUE"}}

// wellKnownTypes returns the types that descriptions omit.
var wellKnownTypes = sync.OnceValue(func() map[string]*Type {
	l := linker{types: map[string]*Type{}, enums: map[string]enum{nullValueName: nullValue}}
	declare := func(name string, fields ...Field) *Type {
		t := &Type{Name: wellKnownPrefix + name}
		for i, f := range fields {
			f.Number, f.HasPresence = uint32(i+1), f.oneof != 0
			t.Fields = append(t.Fields, &f)
		}
		l.types[t.Name] = t
		return t
	}
	declare("Empty")
	declare("Timestamp", Field{Name: "seconds", Kind: KindInt64}, Field{Name: "nanos", Kind: KindInt32})
	declare("Duration", Field{Name: "seconds", Kind: KindInt64}, Field{Name: "nanos", Kind: KindInt32})
	declare("FieldMask", Field{Name: "paths", Kind: KindString, IsRepeated: true})
	declare("Any", Field{Name: "type_url", Kind: KindString}, Field{Name: "value", Kind: KindBytes})
	entry := declare("Struct.FieldsEntry", Field{Name: "key", Kind: KindString}, Field{Name: "value", Kind: KindMessage, typeName: valueName})
	entry.isMapEntry = true
	object := declare("Struct", Field{Name: "fields", Kind: KindMessage, IsRepeated: true, typeName: entry.Name})
	list := declare("ListValue", Field{Name: "values", Kind: KindMessage, IsRepeated: true, typeName: valueName})
	declare("Value",
		Field{Name: "null_value", Kind: KindEnum, oneof: 1, typeName: nullValueName},
		Field{Name: "number_value", Kind: KindDouble, oneof: 1},
		Field{Name: "string_value", Kind: KindString, oneof: 1},
		Field{Name: "bool_value", Kind: KindBool, oneof: 1},
		Field{Name: "struct_value", Kind: KindMessage, oneof: 1, typeName: object.Name},
		Field{Name: "list_value", Kind: KindMessage, oneof: 1, typeName: list.Name})
	for name, kind := range map[string]Kind{
		"Double": KindDouble, "Float": KindFloat, "Int64": KindInt64, "UInt64": KindUint64, "Int32": KindInt32,
		"UInt32": KindUint32, "Bool": KindBool, "String": KindString, "Bytes": KindBytes,
	} {
		declare(name+"Value", Field{Name: "value", Kind: kind})
	}
	for _, t := range l.types {
		l.link(t)
	}
	return l.types
})

// isWellKnown reports whether a type has a JSON of its own. Empty has the usual one.
func isWellKnown(t *Type) bool {
	return wellKnownTypes()[t.Name] == t && len(t.Fields) > 0 && !t.isMapEntry
}

// TimestampOf returns a value that is a google.protobuf.Timestamp, and nil for any other.
func TimestampOf(value any) *wire.Timestamp {
	if m, ok := value.(*Message); ok && m.typ.Name == TimestampName {
		return &wire.Timestamp{Seconds: m.at(0).(int64), Nanos: m.at(1).(int32)}
	}
	return nil
}
