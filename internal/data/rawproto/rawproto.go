// Package rawproto reads and writes the records of an encoded protobuf message, for code that has no generated type for it.
package rawproto

import (
	"encoding/binary"
	"errors"

	"github.com/hearsay-gossip/hearsay/wire"
)

// WireType is the way in which the value of a field is encoded.
type WireType uint8

// The wire types.
const (
	Varint  WireType = 0
	Fixed64 WireType = 1
	Bytes   WireType = 2
	Group   WireType = 3
	Fixed32 WireType = 5

	// endGroup is the wire type of the tag that ends a Group.
	endGroup = 4
)

// ErrMalformed is the error that callers report when Read or ReadNumber fails.
var ErrMalformed = errors.New("its encoding is malformed")

// Record is one occurrence of a field in an encoded message.
type Record struct {
	// Number is the field's number. It is 0 only in the zero Record.
	Number uint32
	// WireType decides which of Bits and Bytes has the value.
	WireType WireType
	// Bits is the value of a varint or a number of fixed size.
	Bits uint64
	// Bytes is a length-delimited value, or the fields of a group. After Read, it refers to the input.
	Bytes []byte
}

// Read reads the record at b[i:], and returns the position after it. That is negative after an error.
func Read(b []byte, i int) (r Record, next int) {
	tag, i := wire.Tag(b, i)
	if i < 0 {
		return r, i
	}
	r.Number, r.WireType = uint32(tag>>3), WireType(tag&7)
	switch r.WireType {
	case Bytes:
		r.Bytes, next = wire.Bytes(b, i)
	case Varint, Fixed32, Fixed64:
		r.Bits, next = ReadNumber(b, i, r.WireType)
	default:
		budget := wire.Limits{}.Budget(len(b))
		next = wire.Skip(b, i, tag, &budget)
		if next >= 0 {
			r.Bytes = GroupFields(b[i:next], r.Number)
		}
	}
	return r, next
}

// GroupFields returns the value of a group, as wire.Skip has accepted it, without the tag that ends it.
func GroupFields(value []byte, number uint32) []byte {
	for value[len(value)-1]&0x7f == 0 { // a varint may be longer than it needs to be
		value = value[:len(value)-1]
	}
	var tag [binary.MaxVarintLen64]byte
	return value[:len(value)-binary.PutUvarint(tag[:], uint64(number)<<3|endGroup)]
}

// ReadNumber reads a number without a tag at b[i:], as in a packed list. next is as for Read.
func ReadNumber(b []byte, i int, t WireType) (bits uint64, next int) {
	switch t {
	case Fixed32:
		v, next := wire.Fixed32(b, i)
		return uint64(v), next
	case Fixed64:
		return wire.Fixed64(b, i)
	}
	return wire.Varint(b, i)
}

// AppendTo appends the tag and the value.
func (r Record) AppendTo(b []byte) []byte {
	return r.AppendValue(wire.AppendVarint(b, uint64(r.Number)<<3|uint64(r.WireType)))
}

// AppendValue appends the value without a tag.
func (r Record) AppendValue(b []byte) []byte {
	switch r.WireType {
	case Fixed32:
		return binary.LittleEndian.AppendUint32(b, uint32(r.Bits))
	case Fixed64:
		return binary.LittleEndian.AppendUint64(b, r.Bits)
	case Bytes:
		return append(wire.AppendVarint(b, uint64(len(r.Bytes))), r.Bytes...)
	case Group:
		return wire.AppendVarint(append(b, r.Bytes...), uint64(r.Number)<<3|endGroup)
	}
	return wire.AppendVarint(b, r.Bits)
}
