package dynamic

import (
	"encoding/binary"
	"errors"

	"github.com/hearsay-gossip/hearsay/wire"
)

// wireType is the way in which the value of a field is encoded.
type wireType uint8

const (
	wireVarint  wireType = 0
	wireFixed64 wireType = 1
	wireBytes   wireType = 2
	wireFixed32 wireType = 5
)

var errMalformed = errors.New("its encoding is malformed")

// record is one occurrence of a field in an encoded message.
type record struct {
	number   uint32
	wireType wireType
	bits     uint64
	bytes    []byte
}

// readRecord reads the record at b[i:], and returns the position after it. That is negative after an error.
func readRecord(b []byte, i int) (r record, next int) {
	tag, i := wire.Tag(b, i)
	if i < 0 {
		return r, i
	}
	r.number, r.wireType = uint32(tag>>3), wireType(tag&7)
	switch r.wireType {
	case wireBytes:
		r.bytes, next = wire.Bytes(b, i)
	case wireVarint, wireFixed32, wireFixed64:
		r.bits, next = readNumber(b, i, r.wireType)
	default:
		budget := wire.Limits{}.Budget(len(b))
		next = wire.Skip(b, i, tag, &budget)
	}
	return r, next
}

func readNumber(b []byte, i int, t wireType) (bits uint64, next int) {
	switch t {
	case wireFixed32:
		v, next := wire.Fixed32(b, i)
		return uint64(v), next
	case wireFixed64:
		return wire.Fixed64(b, i)
	}
	return wire.Varint(b, i)
}

func (r record) appendTo(b []byte) []byte {
	return r.appendValue(wire.AppendVarint(b, uint64(r.number)<<3|uint64(r.wireType)))
}

func (r record) appendValue(b []byte) []byte {
	switch r.wireType {
	case wireFixed32:
		return binary.LittleEndian.AppendUint32(b, uint32(r.bits))
	case wireFixed64:
		return binary.LittleEndian.AppendUint64(b, r.bits)
	case wireBytes:
		return append(wire.AppendVarint(b, uint64(len(r.bytes))), r.bytes...)
	}
	return wire.AppendVarint(b, r.bits)
}
