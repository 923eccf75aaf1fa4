package wire

import "slices"

// Unknown has the encoded fields of a message that are not in its schema. Few messages have any, so it takes one word.
type Unknown struct {
	_     [0]func() // == would compare the pointers in a message, not its values
	bytes *[]byte
}

// Bytes returns the fields.
func (u Unknown) Bytes() []byte {
	if u.bytes == nil {
		return nil
	}
	return *u.bytes
}

// Append adds a copy of a field.
func (u *Unknown) Append(field []byte) {
	if u.bytes == nil {
		u.bytes = new([]byte)
	}
	*u.bytes = append(*u.bytes, field...)
}

// Truncate removes the fields, and keeps their memory.
func (u Unknown) Truncate() {
	if u.bytes != nil {
		*u.bytes = (*u.bytes)[:0]
	}
}

// Clone returns a deep copy.
func (u Unknown) Clone() Unknown {
	if len(u.Bytes()) == 0 {
		return Unknown{}
	}
	return Unknown{bytes: new(slices.Clone(*u.bytes))}
}
