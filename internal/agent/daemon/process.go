package daemon

import (
	"bytes"
	"errors"
	"io"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/system/logqueue"
)

// This file has what the main function of a daemon needs besides its signals: the last words and the exit code.

// The exit codes of a daemon that has failed.
const (
	ExitFailure = 1
	// ExitUsage is for an invalid command line. Go also uses it after a panic.
	ExitUsage = 2
	// ExitSuperseded means that another process uses the node ID.
	ExitSuperseded = 3
	// ExitConfig is for an invalid configuration. It is EX_CONFIG of sysexits.h, which no crash of the process gives, so that a
	// supervisor can tell both apart.
	ExitConfig = 78
)

// ExitCode returns the exit code for an error.
func ExitCode(err error) int {
	switch {
	case errors.Is(err, ErrUsage):
		return ExitUsage
	case errors.Is(err, ErrConfig):
		return ExitConfig
	case errors.Is(err, hearsay.ErrSuperseded), errors.Is(err, hearsay.ErrNodeIDInUse):
		return ExitSuperseded
	}
	return ExitFailure
}

// Impatient is the standard error of a daemon that has ended. The process must end even if nobody reads its log.
type Impatient struct{ io.Writer }

// Write implements io.Writer.
func (w Impatient) Write(text []byte) (int, error) {
	text = bytes.Clone(text)
	logqueue.Try(func() { _, _ = w.Writer.Write(text) })
	return len(text), nil
}
