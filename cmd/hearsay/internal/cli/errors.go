package cli

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
)

// ExitUsage is the exit code of an invalid command line.
const ExitUsage = daemon.ExitUsage

// CodeError is an error with its own exit code.
type CodeError struct {
	Code int
	text string
}

// Error implements error.
func (e *CodeError) Error() string { return e.text }

// WithCode returns a [CodeError].
func WithCode(code int, text string) error { return &CodeError{code, text} }

// Usagef returns the error of an invalid command line.
func Usagef(format string, args ...any) error {
	return WithCode(ExitUsage, fmt.Sprintf(format, args...))
}
