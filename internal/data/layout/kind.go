package layout

import (
	"math"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/wire"
)

// kind is the type of a field. Up to 18, the numbers are those of FieldDescriptorProto.Type. They are stored, and never change.
type kind uint8

const (
	kindInt64   kind = 3
	kindUint64  kind = 4
	kindInt32   kind = 5
	kindString  kind = 9
	kindGroup   kind = 10
	kindMessage kind = 11
	kindBytes   kind = 12
	kindUint32  kind = 13
	kindEnum    kind = 14
	kindSint32  kind = 17
	kindSint64  kind = 18
	// repeated is added to another kind. A map is a repeated message.
	repeated kind = 0x80
)

const wellKnownPrefix = "google.protobuf."

// kindNames ends with the well-known messages, which are in no descriptor set.
var kindNames = []string{
	"an unknown type", "double", "float", "int64", "uint64", "int32", "fixed64", "fixed32", "bool", "string", "group", "message",
	"bytes", "uint32", "enum", "sfixed32", "sfixed64", "sint32", "sint64",
	"Any", "Duration", "Empty", "FieldMask", "Struct", "Value", "ListValue", "Timestamp", "DoubleValue", "FloatValue",
	"Int64Value", "UInt64Value", "Int32Value", "UInt32Value", "BoolValue", "StringValue", "BytesValue",
}

func kindOfMessage(name string) kind {
	if short, ok := strings.CutPrefix(name, wellKnownPrefix); ok && slices.Contains(kindNames, short) {
		return kind(slices.Index(kindNames, short))
	}
	return kindMessage
}

func (k kind) String() string {
	switch {
	case k&repeated != 0:
		return "repeated " + k.element().String()
	case int(k) >= len(kindNames):
		return kindNames[0]
	}
	return kindNames[k]
}

func (k kind) element() kind { return k &^ repeated }

// These are the wire types of protobuf.
const (
	wireVarint  = 0
	wireFixed64 = 1
	wireBytes   = 2
	wireGroup   = 3
	wireFixed32 = 5
)

// hasWireType reports whether a field of kind k can be encoded with a wire type.
func (k kind) hasWireType(wireType uint64) bool {
	if k&repeated != 0 && wireType == wireBytes {
		return true // a list of numbers can be packed
	}
	switch k.element().String() {
	case "bool", "enum", "int32", "int64", "uint32", "uint64", "sint32", "sint64":
		return wireType == wireVarint
	case "double", "fixed64", "sfixed64":
		return wireType == wireFixed64
	case "float", "fixed32", "sfixed32":
		return wireType == wireFixed32
	case "group":
		return wireType == wireGroup
	}
	return wireType == wireBytes
}

// narrow returns the kind with 32 bits for an integer with 64, and otherwise k.
func (k kind) narrow() kind {
	switch k.element() {
	case kindInt64:
		return kindInt32 | k&repeated
	case kindUint64:
		return kindUint32 | k&repeated
	case kindSint64:
		return kindSint32 | k&repeated
	}
	return k
}

// needs64Bits reports whether one of some varints is too large for k.narrow().
func (k kind) needs64Bits(varints []byte) bool {
	for i := 0; i >= 0 && i < len(varints); {
		var v uint64
		v, i = wire.Varint(varints, i)
		if k.element() == kindInt64 {
			v += 1 << 31
		}
		if v > math.MaxUint32 {
			return true
		}
	}
	return false
}

// maxVarint returns the greatest value of an integer that is encoded as a plain varint, and 0 for any other kind.
func (k kind) maxVarint() uint64 {
	switch k.plain() {
	case kindInt32:
		return math.MaxInt32
	case kindUint32:
		return math.MaxUint32
	case kindInt64:
		return math.MaxInt64
	case kindUint64:
		return math.MaxUint64
	}
	return 0
}

func hasVarintAbove(varints []byte, limit uint64) bool {
	for i := 0; i >= 0 && i < len(varints); {
		var v uint64
		v, i = wire.Varint(varints, i)
		if v > limit {
			return true
		}
	}
	return false
}

// plain returns one kind for all that have the same values.
func (k kind) plain() kind {
	switch k.element() {
	case kindEnum:
		return kindInt32 | k&repeated
	case kindString:
		return kindBytes | k&repeated
	}
	return k
}

// reads reports whether a field of kind k gets the right value from one of another kind, if it can decode it at all.
func (k kind) reads(written kind) bool {
	return k.plain() == written.plain() || k.narrow() == written.plain()
}
