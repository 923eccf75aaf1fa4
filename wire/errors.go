package wire

import "errors"

// The errors of decoders match one of these. Compare them with errors.Is.
var (
	// ErrLimit means that the decoded message would exceed the limits.
	ErrLimit = errors.New("wire: message exceeds the decoder's limits")
	// ErrTruncated means that the input ends inside a field.
	ErrTruncated = errors.New("wire: message is truncated")
	// ErrMalformed means that the input is not protobuf: it has a varint of more than 64
	// bits, an invalid field number or wire type, or a group without its end.
	ErrMalformed = errors.New("wire: message is malformed")
	// ErrUTF8 means that a string field is not UTF-8.
	ErrUTF8 = errors.New("wire: string is not valid UTF-8")
)

// Functions that read at a position return the next position, or one of these values. Err
// converts them to errors. An int is cheaper to return than an error.
const (
	truncated = -1
	malformed = -2
	limited   = -3
)

// Err converts a negative position to its error.
func Err(position int) error {
	switch position {
	case truncated:
		return ErrTruncated
	case limited:
		return ErrLimit
	default:
		return ErrMalformed
	}
}
