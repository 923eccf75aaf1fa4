package nodecore

import (
	"errors"
	"fmt"
	"net"

	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
)

// The reasons for the end of a node. Package hearsay describes them.
var (
	ErrClosed           error = closed("hearsay: the node is closed")
	ErrLeft             error = closed("hearsay: the node has left")
	ErrLeaveUnconfirmed error = closed("hearsay: the node has left, but no member has confirmed it")
	ErrSuperseded             = errors.New("hearsay: a newer process uses this node ID")
	ErrNodeIDInUse            = errors.New("hearsay: another process uses this node ID")
)

// closed is an error that unwraps to net.ErrClosed without the text of that error.
type closed string

func (e closed) Error() string { return string(e) }
func (e closed) Unwrap() error { return net.ErrClosed }

// endError is the reason for the end of a node. It matches ErrClosed for every cause.
type endError struct{ error }

func (e endError) Is(target error) bool { return target == ErrClosed || target == net.ErrClosed }
func (e endError) Unwrap() error        { return e.error }

// reason returns the reason for the end of the node, given that of its loop.
func (m *Machine) reason(loop error) error {
	switch s := m.superseded; {
	case s != nil && s.IDInUse:
		return fmt.Errorf("%w: %w", ErrNodeIDInUse, setting.Errorf("it answers at %v; stop it, choose another {NodeID}, or set {Takeover}", s.Address))
	case s != nil:
		return fmt.Errorf("%w: generation %v at %v", ErrSuperseded, s.Generation, s.Address)
	case loop == nil:
		return ErrClosed
	case !errors.Is(loop, gossiper.ErrCoordinatorStopped):
		return loop
	case m.Coordinator.LeaveConfirmed():
		return ErrLeft
	}
	return ErrLeaveUnconfirmed
}
