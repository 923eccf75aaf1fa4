package layout

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/wire"
)

// An outline has the types of all fields of a message, and of the messages in it. It serves a writer that describes its
// schema once, and not with each value:
//
//	outline  message...
//	message  field..., and a zero byte
//	field    number as a varint, kind in one byte; for a message then its index in the outline as a varint

// MaxOutlineBytes limits the memory of ParseOutline. It is enough for about 20,000 fields.
const MaxOutlineBytes = 64 << 10

// Outline returns the outline of m.
func (m *Message) Outline() (outline []byte) {
	listed := []*Message{m}
	for i := 0; i < len(listed); i++ {
		for _, number := range slices.Sorted(maps.Keys(listed[i].fields)) {
			f := listed[i].fields[number]
			outline = append(binary.AppendUvarint(outline, number), byte(f.kind))
			if f.kind.element() != kindMessage {
				continue
			}
			if !slices.Contains(listed, f.message) {
				listed = append(listed, f.message)
			}
			outline = binary.AppendUvarint(outline, uint64(slices.Index(listed, f.message)))
		}
		outline = append(outline, 0)
	}
	return outline
}

// ParseOutline returns the first message of an outline, without names. It ignores the rest of a malformed outline, and all
// after MaxOutlineBytes.
func ParseOutline(outline []byte) *Message {
	outline = outline[:min(len(outline), MaxOutlineBytes)]
	listed := map[uint64]*Message{}
	at := func(index uint64) *Message {
		if listed[index] == nil {
			listed[index] = &Message{kind: kindMessage, fields: map[uint64]field{}}
		}
		return listed[index]
	}
	var current, number, index uint64
	for i := 0; i < len(outline); {
		number, i = wire.Varint(outline, i)
		if i < 0 || i == len(outline) {
			break
		}
		if number == 0 {
			current++
			continue
		}
		f := field{kind: kind(outline[i])}
		i++
		if f.kind.element() == kindMessage {
			index, i = wire.Varint(outline, i)
			if i < 0 {
				break
			}
			f.message = at(index)
		}
		at(current).fields[number] = f
	}
	return at(0)
}

const (
	// maxValueDepth allows for the 10,000 nested messages of a dense value, each in an entry of a map.
	maxValueDepth = 20_000
	// maxPathNames is the number of enclosing fields that a conflict names.
	maxPathNames = 8
)

// CheckValue reports whether m rightly reads a message that was encoded with the types of writer. Otherwise it returns the
// first conflict, with the path of the field. The path has the writer's names if m has none.
func (m *Message) CheckValue(writer *Message, encoded []byte) (c Conflict, ok bool) {
	return m.checkValue(writer, encoded, field.readsStored, 0)
}

// CheckTransient is CheckValue for a message that is read once and not stored, such as a request. It also accepts a field whose
// types conflict, if this value arrives unchanged.
func (m *Message) CheckTransient(writer *Message, encoded []byte) (c Conflict, ok bool) {
	return m.checkValue(writer, encoded, field.readsTransient, 0)
}

// readRule reports whether a field may read the content of a field of some kind.
type readRule func(own field, written kind, content []byte) bool

func (f field) readsStored(written kind, content []byte) bool {
	return f.kind.readsContent(written, content)
}

func (f field) readsTransient(written kind, content []byte) bool {
	// A proxy declares a field as bytes to pass a message on without decoding it.
	if written.element() == kindBytes && f.kind.element() == kindMessage && f.message.matches(content) {
		written = kindMessage | written&repeated
	}
	return f.kind.keepsValue(written, content)
}

// matches reports whether bytes consist only of fields of m, each with its wire type.
func (m *Message) matches(encoded []byte) bool {
	budget := wire.Limits{}.Budget(len(encoded))
	for end := 0; end < len(encoded); {
		tag, start := wire.Tag(encoded, end)
		f, isKnown := m.field(tag >> 3)
		if start < 0 || !isKnown || !f.kind.hasWireType(tag&7) {
			return false
		}
		end = wire.Skip(encoded, start, tag, &budget)
		if end < 0 {
			return false
		}
	}
	return true
}

func (m *Message) checkValue(writer *Message, encoded []byte, reads readRule, depth int) (Conflict, bool) {
	for number, content := range fieldsOf(encoded) {
		own, isKnown := m.field(number)
		written, isDescribed := writer.field(number)
		switch {
		case !isKnown || !isDescribed:
		case !reads(own, written.kind, content):
			return Conflict{name: cmp.Or(own.name, written.name), written: written.kind, own: own.kind}, false
		case own.kind.element() == kindMessage && depth < maxValueDepth:
			if c, ok := own.message.checkValue(written.message, content, reads, depth+1); !ok {
				if depth < maxPathNames {
					c.name = cmp.Or(own.name, written.name) + "." + c.name
				}
				return c, false
			}
		}
	}
	return Conflict{}, true
}

// readsContent reports whether a field of kind k gets the right value from the content of a field of another kind.
func (k kind) readsContent(written kind, content []byte) bool {
	if k.element() == kindString && written.element() == kindBytes && !utf8.Valid(content) {
		return false
	}
	return k.reads(written) || k.reads(written.narrow()) && !written.needs64Bits(content)
}

// keepsValue is readsContent, but also allows a list to read a single value, bytes to read a message, and an integer to read
// one of another type if both have its value.
func (k kind) keepsValue(written kind, content []byte) bool {
	if written&repeated > k&repeated {
		return false
	}
	own, written := k.element(), written.element()
	if own.readsContent(written, content) {
		return true
	}
	if own == kindBytes {
		return written == kindMessage
	}
	limit := min(own.maxVarint(), written.maxVarint())
	return limit > 0 && !hasVarintAbove(content, limit)
}
