package layout

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// use is a field that an encoded message has, with the fields of all its messages.
type use struct {
	number uint64
	kind   kind
	inner  []use
}

// Append appends the layout of an encoded message. It leaves out the fields that m does not know. An integer counts as one of
// 32 bits if its values fit, so a schema can widen it.
func (m *Message) Append(layout, encoded []byte) []byte {
	return appendUses(layout, m.addUses(nil, encoded, 0))
}

func (m *Message) field(number uint64) (f field, ok bool) {
	if m != nil {
		f, ok = m.fields[number]
	}
	return f, ok
}

func (m *Message) addUses(uses []use, encoded []byte, depth int) []use {
	for number, content := range fieldsOf(encoded) {
		f, isKnown := m.field(number)
		if !isKnown {
			continue
		}
		at := slices.IndexFunc(uses, func(u use) bool { return u.number == number })
		if at < 0 {
			at, uses = len(uses), append(uses, use{number: number, kind: f.kind.narrow()})
		}
		switch u := &uses[at]; {
		case f.kind.element() == kindMessage && depth < maxDepth:
			u.inner = f.message.addUses(u.inner, content, depth+1)
		case u.kind != f.kind && f.kind.needs64Bits(content):
			u.kind = f.kind
		}
	}
	return uses
}

func appendUses(layout []byte, uses []use) []byte {
	for _, u := range uses {
		layout = append(binary.AppendUvarint(layout, u.number), byte(u.kind))
		if u.kind.element() == kindMessage {
			layout = append(appendUses(layout, u.inner), 0)
		}
	}
	return layout
}

// Conflict is a field that a reader would misread. The zero value is none.
type Conflict struct {
	name         string
	written, own kind
}

// String names the field and both types.
func (c Conflict) String() string {
	return fmt.Sprintf("%s as %v instead of %v", c.name, c.written, c.own)
}

// Check reports whether m reads each field of a layout rightly, and otherwise returns the first conflict. It does not allocate,
// and ignores the rest of a malformed layout.
func (m *Message) Check(layout string) (c Conflict, ok bool) {
	_, c = m.check(layout, 0)
	return c, c == Conflict{}
}

func (m *Message) check(layout string, depth int) (rest string, c Conflict) {
	for depth <= maxDepth && c == (Conflict{}) {
		number, size := binary.Uvarint([]byte(layout[:min(len(layout), binary.MaxVarintLen64)]))
		if size <= 0 || size == len(layout) {
			break
		}
		if number == 0 {
			return layout[size:], c
		}
		f, isKnown := m.field(number)
		written := kind(layout[size])
		layout = layout[size+1:]
		if isKnown && !f.kind.reads(written) {
			return "", Conflict{f.name, written, f.kind}
		}
		if written.element() == kindMessage {
			layout, c = f.message.check(layout, depth+1)
		}
	}
	return "", c
}
