package hearsay

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/hearsay-gossip/hearsay/membership"
)

// RosterMember is a live member with its replicated state.
type RosterMember[M any] struct {
	Member
	// State is the member's state. It is empty until this node has received it. It is
	// shared; do not change it.
	State *M
}

// RosterReplica is a generated replica, or [Node.Metadata]. M is the type of its messages.
type RosterReplica[M any] interface {
	Replica
	// Shared returns the state of a live member in a generation, or nil.
	Shared(member string, generation uint64) *M
}

// Rosters returns an iterator over the live members with their replicated state. It yields
// the present members at once, and all members again after each change of a member or its
// state. Use it to route work, with Member.Available and Member.Service.
//
// The members are sorted by ID and include this node, unless it is an observer. All of them
// are from one view. The state of a member is from the same generation as the member: after a
// restart, it is empty until the new state arrives. The caller may change the slice.
//
// A slow loop delays nothing. It skips to the latest members. The loop ends with ctx or with
// the node.
//
// Rosters attaches the replica, unless that has been done. The error matches [ErrNotOpen] if the replica
// belongs to another node, or the node has another one for the type. It matches [ErrClosed] after the end
// of the node.
func Rosters[M any](ctx context.Context, node AnyNode, replica RosterReplica[M]) (iter.Seq[[]RosterMember[M]], error) {
	if attached, err := node.AttachReplica(replica); errors.Is(err, ErrClosed) {
		return nil, err
	} else if attached == nil || attached != replica {
		return nil, fmt.Errorf("%w: %w", ErrNotOpen, err)
	}
	return func(yield func([]RosterMember[M]) bool) {
		empty := new(M)
		var last *View
		var lastStates []*M
		for view := range node.Views(ctx) {
			members := make([]RosterMember[M], 0, view.Len())
			states := make([]*M, 0, view.Len())
			for m := range view.Members() {
				state := replica.Shared(m.ID, uint64(m.Generation))
				if state == nil {
					state = empty
				}
				members, states = append(members, RosterMember[M]{m, state}), append(states, state)
			}
			if view == last && slices.Equal(states, lastStates) {
				continue // another type of state has changed
			}
			last, lastStates = view, states
			if !yield(members) {
				return
			}
		}
	}, nil
}

// Roster is [Rosters] for a real node, and a replica that is attached to it.
//
// Deprecated: Use Rosters, which also accepts a simulated node.
func Roster[M any](ctx context.Context, node *Node, replica RosterReplica[M]) (iter.Seq[[]RosterMember[M]], error) {
	if err := node.do(func(membership.Instant) error {
		if node.core.Replicas.Get(replica.TypeID()) != replica {
			return fmt.Errorf("%w: %s", ErrNotOpen, replica.TypeName())
		}
		return nil
	}); err != nil {
		return nil, err
	}
	return Rosters(ctx, node, replica)
}
