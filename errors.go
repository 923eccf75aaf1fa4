package hearsay

import (
	"errors"
	"net"

	"github.com/hearsay-gossip/hearsay/internal/replicas"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Errors of a node. Test for them with errors.Is. A method that returns one of them has
// changed nothing.
var (
	// ErrClosed: the node has ended, for any reason. It matches net.ErrClosed.
	ErrClosed error = closed("hearsay: the node is closed")
	// ErrLeft: the node has ended because of Leave, and the other members know.
	ErrLeft error = closed("hearsay: the node has left")
	// ErrLeaveUnconfirmed: the node has ended because of Leave, but no other member has confirmed
	// that it knows. The others may detect a crash.
	ErrLeaveUnconfirmed error = closed("hearsay: the node has left, but no member has confirmed it")
	// ErrSuperseded: the node has ended because a newer process uses the same node ID.
	ErrSuperseded = errors.New("hearsay: a newer process uses this node ID")
	// ErrNodeIDInUse: the node has ended because it did not join. A process at another
	// address was a member with the same node ID already. Config.Takeover replaces it.
	ErrNodeIDInUse = errors.New("hearsay: another process uses this node ID")
	// ErrWrongStateFile: Config.StateFile is a folder, or the file of another node.
	ErrWrongStateFile = errors.New("not a state file of this node")
	// ErrNewerStateFile: a newer version of hearsay has written Config.StateFile.
	//
	// Deprecated: Start no longer returns it. It renames such a file, and starts.
	ErrNewerStateFile = errors.New("a newer version of hearsay has written the file")
	// ErrOpen: the node already has a replica for this type of state.
	ErrOpen = replicas.ErrOpen
	// ErrNotOpen: the replica belongs to another node, or was not passed to Open.
	ErrNotOpen = errors.New("hearsay: the replica is not open on this node")
	// ErrNotDead: no member with this ID is dead or out of reach of all members.
	ErrNotDead = errors.New("hearsay: not a dead member")
	// ErrInvalidQuarantine: the target or the duration of a quarantine is invalid.
	ErrInvalidQuarantine = membership.ErrInvalidQuarantine
	// ErrNotQuarantined: there is no quarantine for this target.
	ErrNotQuarantined = errors.New("hearsay: not in quarantine")
	// ErrObserver: the node is an observer, which cannot publish state, call or be called.
	ErrObserver = membership.ErrObserver
)

// closed is an error that unwraps to net.ErrClosed without the text of that error.
type closed string

func (e closed) Error() string { return string(e) }
func (e closed) Unwrap() error { return net.ErrClosed }

// endError is the reason for the end of a node. It matches ErrClosed for every cause.
type endError struct{ cause error }

func (e *endError) Error() string {
	if e.cause == nil {
		return ErrClosed.Error()
	}
	return e.cause.Error()
}

func (e *endError) Is(target error) bool { return target == ErrClosed || target == net.ErrClosed }
func (e *endError) Unwrap() error        { return e.cause }
