package hearsaymemberlist

import (
	"github.com/hearsay-gossip/hearsay/wire"
)

// appendField appends a field: its length as a varint, and its bytes.
func appendField(b, field []byte) []byte {
	return append(wire.AppendVarint(b, uint64(len(field))), field...)
}

// cutField returns the field at the start of b, and what follows. It reports false if there is no whole field.
func cutField(b []byte) (field, rest []byte, ok bool) {
	field, next := wire.Bytes(b, 0)
	if next <= 0 {
		return nil, nil, false
	}
	return field, b[next:], true
}
