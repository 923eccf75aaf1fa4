package hearsay

import (
	"errors"

	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/node/nodefiles"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Errors of a node. Test for them with errors.Is. A method that returns one of them has
// changed nothing.
var (
	// ErrClosed: the node has stopped, for any reason. It matches net.ErrClosed.
	ErrClosed = nodecore.ErrClosed
	// ErrLeft: the node has stopped because of Leave, and the other members know.
	ErrLeft = nodecore.ErrLeft
	// ErrLeaveUnconfirmed: the node has stopped because of Leave, but no other member has
	// confirmed that it knows. The others may detect a crash.
	ErrLeaveUnconfirmed = nodecore.ErrLeaveUnconfirmed
	// ErrSuperseded: the node has stopped because a newer process uses the same node ID.
	ErrSuperseded = nodecore.ErrSuperseded
	// ErrNodeIDInUse: the node has stopped because it did not join. A process at another
	// address was a member with the same node ID already. Config.Takeover replaces it.
	ErrNodeIDInUse = nodecore.ErrNodeIDInUse
	// ErrWrongStateFile: the state file is a directory, or another running node uses it.
	ErrWrongStateFile = nodefiles.ErrWrongStateFile
	// ErrOpen: the node already has a replica for this type of state.
	ErrOpen = replicas.ErrOpen
	// ErrNotOpen: the replica belongs to another node, or was not attached.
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
