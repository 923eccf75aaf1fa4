package clusterstate

import (
	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file builds the accessor of a field at run time, for the admin API. An operator may edit a field for which this
// program has no generated code, using a schema from another member. The code here derives from that schema what generated
// code would supply: the options, the encodings of keys and values, and the shape (the summary of types and merge rule that
// each write records). Values have the type any, in the forms of package dynamic. admin_store.go uses the result.

// newTypedHandle returns an accessor for the field that d describes. Unlike generated code, it does not register the field
// with the store, so this member is not listed as a user of the field.
func newTypedHandle(store *Store, d *fieldstore.Field) *typedHandle {
	keys := keyTypeOf(d.Key())
	values := valueTypeOf(d.Set, d.Value())
	options := optionsOf(d)
	own := shapeOf(options, keys.class, d.Merge == dynamic.MergeSum)
	own.value = values.class
	own.message = values.layout
	if options.By == nil {
		options.By = orderOf
	}
	return &typedHandle{keys: keys, field: field[any]{
		Field: options, codec: values.codec, shape: own, isSum: own.rule == ruleSum,
		id: ledger.Field(d.ID()), binding: &Binding{store: store, name: d.Message, typeID: d.ID().Type},
	}}
}

// optionsOf returns the options of d as generated code would pass them.
func optionsOf(d *fieldstore.Field) Field[any] {
	f := Field[any]{
		Name:     d.Name,
		Number:   d.Number,
		IsMax:    d.Merge == dynamic.MergeMax,
		IsMin:    d.Merge == dynamic.MergeMin,
		MaxBytes: d.MaxBytes,
	}
	by := d.Inner(d.By)
	expires := d.Inner(d.Expires)
	if by != nil {
		f.ByNumber = by.Number
		f.IsByExpiry = by == expires
		f.By = func(value any) any { return orderOf(value.(*dynamic.Message).Get(by)) }
	}
	if expires != nil {
		f.ExpiresNumber = expires.Number
		f.Expires = func(value any) *wire.Timestamp { return dynamic.TimestampOf(value.(*dynamic.Message).Get(expires)) }
	}
	return f
}

// orderOf prepares a value for the comparison of MERGE_MAX and MERGE_MIN: it converts a dynamic Timestamp to a
// *wire.Timestamp.
func orderOf(value any) any {
	if t := dynamic.TimestampOf(value); t != nil {
		return t
	}
	return value
}

// valueType is a Go type of values that is chosen at run time.
type valueType struct {
	codec codec[any]
	// class is the type as a shape records it.
	class class
	// layout has the types of the fields of a message, and is nil for other values.
	layout *layout.Message
}

func valueTypeOf(set string, f *dynamic.Field) valueType {
	switch f.Kind.Plain() {
	case dynamic.KindBool:
		return valueTypeFor[bool]()
	case dynamic.KindInt32:
		return valueTypeFor[int32]()
	case dynamic.KindInt64:
		return valueTypeFor[int64]()
	case dynamic.KindUint32:
		return valueTypeFor[uint32]()
	case dynamic.KindUint64:
		return valueTypeFor[uint64]()
	case dynamic.KindFloat:
		return valueTypeFor[float32]()
	case dynamic.KindDouble:
		return valueTypeFor[float64]()
	case dynamic.KindString:
		return valueTypeFor[string]()
	case dynamic.KindBytes:
		return valueTypeFor[[]byte]()
	case dynamic.KindEnum:
		return valueTypeFor[dynamic.Enum]()
	}
	fields := layout.Parse(set, f.Type.Name)
	return valueType{class: class(fields.Kind()), layout: fields, codec: codec[any]{
		func(v any) []byte { return v.(message).AppendTo(nil) },
		func(s string) (any, error) { return f.Type.Decode([]byte(s)) },
	}}
}

func valueTypeFor[V any]() valueType {
	c := codecOf[V]()
	return valueType{class: classOf[V](), codec: codec[any]{
		func(v any) []byte { return c.encode(v.(V)) },
		func(s string) (any, error) { return c.decode(s) },
	}}
}

// keyType is a Go type of keys that is chosen at run time.
type keyType struct {
	// class is the type as a shape records it.
	class class
	// encode returns the stored form of a key.
	encode func(any) string
	// decode reverses encode. It returns nil and false for a key of another type.
	decode func(string) (any, bool)
}

// keyTypeOf returns the type of the map key f. f is nil for a field that is not a map, whose only stored key is "".
func keyTypeOf(f *dynamic.Field) keyType {
	if f == nil {
		return keyType{classNone, func(any) string { return "" }, func(s string) (any, bool) { return nil, s == "" }}
	}
	switch f.Kind.Plain() {
	case dynamic.KindBool:
		return keyTypeFor[bool]()
	case dynamic.KindInt32:
		return keyTypeFor[int32]()
	case dynamic.KindInt64:
		return keyTypeFor[int64]()
	case dynamic.KindUint32:
		return keyTypeFor[uint32]()
	case dynamic.KindUint64:
		return keyTypeFor[uint64]()
	}
	return keyTypeFor[string]()
}

func keyTypeFor[K mapKey]() keyType {
	return keyType{classOf[K](), encodeKey[any], func(s string) (any, bool) {
		if key, ok := decodeKey[K](s); ok {
			return key, true
		}
		return nil, false
	}}
}
