package hearsayproto

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hearsay-gossip/hearsay/wire"
)

// The decoder of protobuf-go has no limit for memory: two bytes of input can make it allocate a whole struct. So the adapter first
// reads the input here, without decoding it, and charges a budget with what the decoder will take.

// charge charges a budget with the memory and the depth of an encoded message. The errors are those of package wire.
func charge(root *shape, encoded []byte, budget *wire.Budget) error {
	m := meter{budget: budget}
	_, err := m.message(root, encoded, 0, noEndTag, fresh)
	return err
}

// meter is the state of one charge. Its methods return the position after what they have read.
type meter struct {
	budget *wire.Budget
	// listBytes is the memory of the numbers in all lists so far, and so at least that of any one list.
	listBytes int
}

// target is what the decoder reads a record into.
type target int

const (
	fresh target = iota
	// begun is a field or a message that may have a value from an earlier record.
	begun
)

// noEndTag stands for the end of a message that is not a group. No record has this tag.
const noEndTag = 0

// message reads the fields at b[i:], up to the end of b, or up to the tag that ends their group.
func (m *meter) message(s *shape, b []byte, i int, endTag uint64, into target) (next int, err error) {
	seen := make([]protowire.Number, 0, 16)
	var highest protowire.Number // encoders mostly write the fields in order, which spares the search in seen
	for i < len(b) || endTag != noEndTag {
		var tag uint64
		tag, i = wire.Tag(b, i)
		if i < 0 || tag == endTag {
			return checked(i)
		}
		number, wireType := protowire.DecodeTag(tag)
		switch f := s.field(number); {
		case f == nil || !f.accepts(wireType):
			i, err = checked(wire.Skip(b, i, tag, m.budget))
		case number <= highest && slices.Contains(seen, number):
			i, err = m.record(f, b, i, tag, begun)
		default:
			seen, highest = append(seen, number), max(highest, number)
			m.budget.Charge(1, f.firstBytes)
			i, err = m.record(f, b, i, tag, into)
		}
		if err != nil {
			return 0, err
		}
		if m.budget.Exceeded() {
			return 0, wire.ErrLimit
		}
	}
	return i, nil
}

// record reads the value at b[i:] of a known field.
func (m *meter) record(f *field, b []byte, i int, tag uint64, into target) (next int, err error) {
	if _, wireType := protowire.DecodeTag(tag); wireType != f.wireType {
		return m.packed(f, b, i, into)
	}
	m.chargeValues(f, 1)
	if f.inner == nil {
		return checked(wire.Skip(b, i, tag, m.budget))
	}
	if f.isMap { // an entry does not count towards the depth
		return m.nested(f.inner(), b, i, tag, fresh)
	}
	if f.isList {
		into = fresh
	}
	if !m.budget.Enter(0) {
		return 0, wire.ErrLimit
	}
	next, err = m.nested(f.inner(), b, i, tag, into)
	if err == nil { // otherwise the budget must still show which limit was exceeded
		m.budget.Leave()
	}
	return next, err
}

// nested reads a message or a group at b[i:].
func (m *meter) nested(s *shape, b []byte, i int, tag uint64, into target) (next int, err error) {
	if number, wireType := protowire.DecodeTag(tag); wireType == protowire.StartGroupType {
		return m.message(s, b, i, protowire.EncodeTag(number, protowire.EndGroupType), into)
	}
	content, next := wire.Bytes(b, i)
	if next < 0 {
		return checked(next)
	}
	_, err = m.message(s, content, 0, noEndTag, into)
	return next, err
}

// packed reads a packed list at b[i:]. For each such record the decoder copies the list so far, so a list in many records would take
// quadratic time and memory.
func (m *meter) packed(f *field, b []byte, i int, into target) (next int, err error) {
	content, next := wire.Bytes(b, i)
	if into == begun {
		m.budget.Charge(1, m.listBytes)
	}
	m.chargeValues(f, countNumbers(f.wireType, content))
	return checked(next)
}

func (m *meter) chargeValues(f *field, count int) {
	m.budget.Charge(count, f.valueBytes)
	if f.isPackable {
		m.listBytes += count * f.valueBytes
	}
}

func countNumbers(wireType protowire.Type, packed []byte) (count int) {
	switch wireType {
	case protowire.Fixed32Type:
		return len(packed) / 4
	case protowire.Fixed64Type:
		return len(packed) / 8
	}
	for _, b := range packed {
		if b < 0x80 { // the last byte of a varint
			count++
		}
	}
	return count
}

// checked converts a position that a function of package wire has returned.
func checked(position int) (next int, err error) {
	if position < 0 {
		return 0, wire.Err(position)
	}
	return position, nil
}
