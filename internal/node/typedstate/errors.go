package typedstate

import (
	"errors"
	"fmt"
)

// The kinds of errors for which the admin API has a code of its own. Their texts are not shown.
var (
	ErrBadRequest   = errors.New("bad request")
	ErrUnknownField = errors.New("unknown field")
	ErrUnknownKey   = errors.New("unknown key")
)

// kindError is an error that matches one of them.
type kindError struct {
	kind error
	text string
}

func (e kindError) Error() string { return e.text }
func (e kindError) Unwrap() error { return e.kind }

func errorf(kind error, format string, args ...any) error {
	return kindError{kind, fmt.Sprintf(format, args...)}
}

// maxListed is the number of members, fields or reasons that an error names.
const maxListed = 8

// someOf returns the first of some texts in quotes, and counts the rest.
func someOf(texts []string) string {
	return listOf(texts, ", ", func(text string) string { return fmt.Sprintf("%q", text) })
}

func listOf[T any](all []T, separator string, format func(T) string) (text string) {
	for i, element := range all {
		if i == maxListed {
			return fmt.Sprintf("%s and %d more", text, len(all)-i)
		}
		if i > 0 {
			text += separator
		}
		text += format(element)
	}
	return text
}
