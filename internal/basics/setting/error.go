package setting

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// Error is a problem of a setting.
type Error struct {
	// Setting is the name of a Go field. In the agent's own errors, it is a key or a flag.
	Setting string
	format  string
	args    []any
	// plain has the names as they are in the format.
	plain error
}

// mark matches the name of a setting in a format. An empty one stands for Error.Setting.
var mark = regexp.MustCompile(`\{([\w.-]*)\}`)

// Errorf is fmt.Errorf for a format that has the names of settings in braces. The error is about the first, which must exist.
//
//	Errorf("{KeyFile} is %q, and {Insecure} is set: remove one", c.KeyFile)
func Errorf(format string, args ...any) error {
	return &Error{mark.FindStringSubmatch(format)[1], format, args, fmt.Errorf(mark.ReplaceAllString(format, "$1"), args...)}
}

// Wrap puts the name of a setting before an error. It may be any text.
func Wrap(name string, err error) error {
	return &Error{name, "{}: %w", []any{err}, fmt.Errorf("%s: %w", name, err)}
}

// Error has the names as they are in the format.
func (e *Error) Error() string { return e.plain.Error() }

// Unwrap leads to the errors among the arguments.
func (e *Error) Unwrap() error { return e.plain }

// Text returns the text with other names for the settings.
func (e *Error) Text(rename func(string) string) string { return e.print(e.format, rename) }

// Predicate is Text for a place that names the setting already. It has only what follows that name.
func (e *Error) Predicate(rename func(string) string) string {
	_, format, _ := strings.Cut(e.format, "}")
	if value, isEquation := strings.CutPrefix(format, " = "); isEquation {
		format = "is " + value
	}
	return e.print(strings.TrimLeft(format, ": "), rename)
}

func (e *Error) print(format string, rename func(string) string) string {
	format = mark.ReplaceAllStringFunc(format, func(name string) string {
		return strings.ReplaceAll(rename(cmp.Or(strings.Trim(name, "{}"), e.Setting)), "%", "%%")
	})
	return fmt.Errorf(format, e.args...).Error()
}

// TransportError says which transport has failed. The transports have settings of the same names.
type TransportError struct {
	Network string
	Err     error
}

// OfTransport wraps the error of a transport. It returns nil for nil.
func OfTransport(network string, err error) error {
	if err == nil {
		return nil
	}
	return &TransportError{network, err}
}

// Error begins with the network.
func (e *TransportError) Error() string { return e.Network + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *TransportError) Unwrap() error { return e.Err }

// Causes returns the errors that an error wraps or joins.
func Causes(err error) []error {
	switch err := err.(type) {
	case interface{ Unwrap() []error }:
		return err.Unwrap()
	case interface{ Unwrap() error }:
		if cause := err.Unwrap(); cause != nil {
			return []error{cause}
		}
	}
	return nil
}
