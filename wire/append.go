package wire

import (
	"math/bits"
	"sync"
)

// AppendVarint appends v as a varint.
//
// Generated code writes varints of one byte itself. Inlining this function for the others
// makes that code larger and slower. Lengths and small numbers have up to five bytes. For
// these, one capacity check instead of one for each byte makes encoding 4 % faster.
//
//go:noinline
func AppendVarint(b []byte, v uint64) []byte {
	switch {
	case v < 1<<7:
		return append(b, byte(v))
	case v < 1<<14:
		return append(b, byte(v)|0x80, byte(v>>7))
	case v < 1<<21:
		return append(b, byte(v)|0x80, byte(v>>7)|0x80, byte(v>>14))
	case v < 1<<28:
		return append(b, byte(v)|0x80, byte(v>>7)|0x80, byte(v>>14)|0x80, byte(v>>21))
	case v < 1<<35:
		return append(b, byte(v)|0x80, byte(v>>7)|0x80, byte(v>>14)|0x80, byte(v>>21)|0x80, byte(v>>28))
	}
	for v >= 0x80 {
		b = append(b, byte(v)|0x80)
		v >>= 7
	}
	return append(b, byte(v))
}

// Scratch is a buffer in which AppendTo encodes a message for a caller without one. Copying the result takes less time than
// computing its size first.
type Scratch struct{ Bytes []byte }

// maxScratchBytes is the largest capacity of a Scratch that is reused.
const maxScratchBytes = 1 << 20

var scratches = sync.Pool{New: func() any { return &Scratch{make([]byte, 0, 512)} }}

// NewScratch returns an empty buffer that is not nil.
func NewScratch() *Scratch { return scratches.Get().(*Scratch) }

// Finish takes what was appended to s.Bytes, returns it in memory of its own, and ends the use of s. It returns nil for no bytes.
func (s *Scratch) Finish(encoded []byte) []byte {
	if cap(encoded) <= maxScratchBytes {
		s.Bytes, encoded = encoded[:0], append([]byte(nil), encoded...)
	}
	scratches.Put(s)
	return encoded
}

// AppendBool appends v as a varint.
func AppendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

// SizeVarint returns the number of bytes of v as a varint, 1 to 10.
func SizeVarint(v uint64) int {
	// This is (bits+6)/7, at least 1, without a division by 7.
	return int(9*uint32(bits.Len64(v))+64) / 64
}

// SizeBytes returns the encoded size of n bytes with their length.
func SizeBytes(n int) int {
	return SizeVarint(uint64(n)) + n
}

// ZigZag returns the unsigned form of an sint32 or sint64 value.
func ZigZag(v int64) uint64 {
	return uint64(v<<1) ^ uint64(v>>63)
}

// EndLength writes the length of b[start:] to the reserved byte before it. If the length is
// 128 or more, it needs more bytes, and EndLength moves b[start:]. This is nearly twice as
// fast as computing the size of the message first.
func EndLength(b []byte, start int) []byte {
	if n := len(b) - start; n < 0x80 {
		b[start-1] = byte(n)
		return b
	}
	return endLongLength(b, start)
}

// endLongLength is separate so that the compiler inlines EndLength.
//
//go:noinline
func endLongLength(b []byte, start int) []byte {
	n := len(b) - start
	extra := SizeVarint(uint64(n)) - 1
	for range extra {
		b = append(b, 0)
	}
	copy(b[start+extra:], b[start:start+n])
	AppendVarint(b[:start-1], uint64(n))
	return b
}
