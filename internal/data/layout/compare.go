package layout

import (
	"maps"
	"slices"
	"strconv"
)

// wellKnownFields has the types of the fields of the well-known messages, which are numbered from 1.
var wellKnownFields = map[string][]kind{
	"Any":         {kindString, kindBytes},
	"Duration":    {kindInt64, kindInt32},
	"Timestamp":   {kindInt64, kindInt32},
	"FieldMask":   {repeated | kindString},
	"Struct":      {repeated | kindMessage},
	"ListValue":   {repeated | kindNamed("Value")},
	"Value":       {kindEnum, kindNamed("double"), kindString, kindNamed("bool"), kindNamed("Struct"), kindNamed("ListValue")},
	"DoubleValue": {kindNamed("double")},
	"FloatValue":  {kindNamed("float")},
	"Int64Value":  {kindInt64},
	"UInt64Value": {kindUint64},
	"Int32Value":  {kindInt32},
	"UInt32Value": {kindUint32},
	"BoolValue":   {kindNamed("bool")},
	"StringValue": {kindString},
	"BytesValue":  {kindBytes},
}

func kindNamed(name string) kind { return kind(slices.Index(kindNames, name)) }

// OutlineOf returns the outline of a generated message, with the fields that ParseRoot finds.
func OutlineOf(generated Generated) []byte { return ParseRoot(generated).Outline() }

// ParseRoot returns the field types of a message that is not inside another. Unlike Parse, it also finds the fields of a
// well-known one, which has no descriptor. Their names are their numbers.
func ParseRoot(generated Generated) *Message {
	m := Parse(generated.ProtoDescriptor())
	for i, k := range wellKnownFields[m.kind.String()] {
		m.fields[uint64(i+1)] = field{name: strconv.Itoa(i + 1), kind: k, message: &Message{}}
	}
	return m
}

// CompareOutlines reports whether two outlines can be versions of one message: each field that both have has the same values, or
// is an integer that one has widened. Otherwise it returns the first conflict, which names the field by its number.
func CompareOutlines(own, other []byte) (c Conflict, ok bool) {
	return ParseOutline(own).compare(ParseOutline(other), map[[2]*Message]bool{}, 0)
}

func (m *Message) compare(other *Message, seen map[[2]*Message]bool, depth int) (Conflict, bool) {
	pair := [2]*Message{m, other}
	if seen[pair] || depth > maxDepth {
		return Conflict{}, true
	}
	seen[pair] = true
	for _, number := range slices.Sorted(maps.Keys(m.fields)) {
		own, name := m.fields[number], strconv.FormatUint(number&^groupFields, 10)
		written, isShared := other.field(number)
		switch {
		case !isShared:
		case !own.kind.reads(written.kind) && !written.kind.reads(own.kind):
			return Conflict{name: name, written: written.kind, own: own.kind}, false
		case own.kind.element() == kindMessage:
			c, ok := own.message.compare(written.message, seen, depth+1)
			if !ok {
				c.name = name + "." + c.name
				return c, false
			}
		}
	}
	return Conflict{}, true
}
