package gossiper

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Errors of a gossiper. Test for them with errors.Is.
var (
	// ErrStarted is returned by a second Start. The loop continues.
	ErrStarted = errors.New("gossiper: already started")
	// ErrNotStarted is returned by Stop before Start. No change was made.
	ErrNotStarted = errors.New("gossiper: not started")
	// ErrStopped means that the loop has stopped. A gossiper cannot be restarted.
	ErrStopped = errors.New("gossiper: stopped")
	// ErrTransportClosed means that the transport was closed or has failed while the loop ran,
	// which stops the loop. It wraps transport.ErrClosed. After a failure, the error also
	// names and wraps the cause.
	ErrTransportClosed = fmt.Errorf("gossiper: transport closed while the loop was running: %w", errortext.Cause(transport.ErrClosed))
	// ErrCoordinatorStopped means that the coordinator has stopped permanently, which stops
	// the loop: the node has left, or another process uses its ID.
	ErrCoordinatorStopped = errors.New("gossiper: coordinator stopped")
)

// transportFailure is an ErrTransportClosed with the cause, which the error of Poll names.
type transportFailure struct{ cause error }

func (e *transportFailure) Error() string {
	return fmt.Sprintf("gossiper: %v", errortext.Cause(e.cause))
}
func (e *transportFailure) Unwrap() []error { return []error{ErrTransportClosed, e.cause} }

// NoticeError is the cause in a SendFailed event when the transport accepted an
// envelope and detected the failure later.
type NoticeError struct {
	// Notice is the transport's reason.
	Notice transport.Notice
	// Identity is the ID of the node that answered instead of the expected one.
	// It is set with transport.NoticeWrongIdentity only.
	Identity string
}

// Error returns the notice and, if known, the identity that answered.
func (e *NoticeError) Error() string {
	if e.Identity != "" {
		return fmt.Sprintf("%v: %q answered", e.Notice, e.Identity)
	}
	return e.Notice.String()
}
