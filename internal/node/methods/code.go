package methods

import "errors"

// coded is an error with the code of an application.
type coded struct {
	error
	code uint32
}

func (e *coded) Unwrap() error { return e.error }

// WithCode is that of package hearsay.
func WithCode(err error, code uint32) error {
	if err == nil || code == CodeOf(err) {
		return err
	}
	return &coded{err, code}
}

// CodeOf is that of package hearsay.
func CodeOf(err error) (code uint32) {
	defer func() { _ = recover() }() // a handler can return a nil pointer, whose Unwrap panics
	if e, ok := errors.AsType[*coded](err); ok {
		return e.code
	}
	return 0
}
