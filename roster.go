package hearsay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/basics/sortedlist"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
)

// RosterMember is a live member with its state.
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

// RosterView is a roster: the live members with their state, at one time. It is immutable, so any goroutine
// may keep and read it.
//
// The members include this node, unless it is an observer. All of them are from one view. The state of a member is from
// the same generation as the member: after a restart, it is empty until the new state arrives.
type RosterView[M any] struct {
	view *View
	// states has the members that have state. All others get empty.
	states  sortedlist.List[memberState[M]]
	empty   *M
	changed []string
}

// memberState is the state of a member, or nil.
type memberState[M any] struct {
	id    string
	state *M
}

// ID implements sortedlist.Element.
func (m memberState[M]) ID() string { return m.id }

// Equal implements sortedlist.Element.
func (m memberState[M]) Equal(o memberState[M]) bool { return m == o }

// Len returns the number of members.
func (r *RosterView[M]) Len() int { return r.view.Len() }

// Members iterates over the members, sorted by ID.
func (r *RosterView[M]) Members() iter.Seq[RosterMember[M]] {
	return func(yield func(RosterMember[M]) bool) {
		states := r.states.First()
		for m := range r.view.Members() {
			state := r.empty
			if next := states.Element(); next != nil && next.id == m.ID {
				state = next.state
				states.Advance()
			}
			if !yield(RosterMember[M]{m, state}) {
				return
			}
		}
	}
}

// Get returns the member with an ID, and reports whether the roster has it.
func (r *RosterView[M]) Get(id string) (RosterMember[M], bool) {
	m, _ := r.view.Get(id)
	if !m.Status.Live() {
		return RosterMember[M]{}, false
	}
	found, _ := r.states.Find(id)
	return RosterMember[M]{m, cmp.Or(found.state, r.empty)}, true
}

// Changed returns the sorted IDs of the members that have come, gone or changed, or have new state, since the previous
// roster of the same loop. For the first one, these are all members. Get reports false for those that have gone. Callers
// must not change the slice.
func (r *RosterView[M]) Changed() []string { return r.changed }

// Stale reports whether the roster may be out of date, because the node has lost contact with the cluster or is
// catching up. A stale roster keeps unresponsive members and their last state, because their services may still be
// reachable.
func (r *RosterView[M]) Stale() bool { return r.view.Freshness == FreshnessStale }

// lastState returns the state of a member that the next roster has, although the replica has seen it die.
func (r *RosterView[M]) lastState(m Member, replica RosterReplica[M]) (state *M) {
	if before, ok := r.Get(m.ID); ok && before.Generation == m.Generation {
		last, _ := r.states.Find(m.ID)
		return last.state
	}
	if generated, ok := replica.(interface{ Of(string) (*M, bool) }); ok {
		state, _ = generated.Of(m.ID)
	}
	return state
}

// hasEnded reports whether a view shows the process of a member as dead, or has forgotten it.
func hasEnded(view *View, m Member) bool {
	shown, ok := view.Get(m.ID)
	return !ok || shown.Status == StatusDead && shown.Generation == m.Generation
}

// next returns the roster for a later view. Only the members with the IDs can have changed.
func (r *RosterView[M]) next(node AnyNode, view *View, replica RosterReplica[M], ids []string) *RosterView[M] {
	next := &RosterView[M]{view: view.LastGood(), states: r.states, empty: r.empty}
	var states []memberState[M]
	for _, id := range ids {
		before, _ := r.view.Get(id)
		after, _ := next.view.Get(id)
		var state *M
		if after.Status.Live() {
			state = replica.Shared(id, uint64(after.Generation))
			// A stale roster keeps dead members, and the node can be a step ahead of this loop.
			if state == nil && (hasEnded(view, after) || hasEnded(node.View(), after)) {
				state = r.lastState(after, replica)
			}
		}
		last, _ := r.states.Find(id)
		if state != last.state {
			states = append(states, memberState[M]{id, state})
		}
		if state != last.state || (before.Status.Live() || after.Status.Live()) && !before.Equal(after) {
			next.changed = append(next.changed, id)
		}
	}
	if len(states) > 0 {
		next.states = r.states.With(states, func(m memberState[M]) bool { return m.state != nil })
	}
	return next
}

// Rosters returns an iterator over the live members with their state. It yields the current roster, and a
// new one after each change of a live member or its state. Use it to route work, with Member.Available and
// Member.Service.
//
//	rosters, err := hearsay.Rosters(ctx, node, node.Metadata())
//	if err != nil {
//		return err
//	}
//	for roster := range rosters {
//		for m := range roster.Members() {
//			if address, ok := m.Service("http"); ok && m.Available() {
//				fmt.Println("route to", address, "for shard", m.State.Labels["shard"])
//			}
//		}
//	}
//
// Rosters follow the [Freshness] of the node's view. The first one comes as soon as that is no longer pending, so no roster
// lacks members only because the node has just started. A new one also comes when [RosterView.Stale] changes.
//
// A new roster costs time in proportion to the change. In a cluster of thousands, keep it so: read
// only the members of [RosterView.Changed].
//
// A slow loop never blocks the node. It skips to the latest roster. The loop exits when ctx is done or the node
// stops.
//
// Rosters attaches the replica, unless that has been done. The error matches [ErrNotOpen] if the replica belongs
// to another node, or the node has another one for the type. It matches [ErrClosed] after the node has stopped.
func Rosters[M any](ctx context.Context, node AnyNode, replica RosterReplica[M]) (iter.Seq[*RosterView[M]], error) {
	if attached, err := node.AttachReplica(replica); errors.Is(err, ErrClosed) {
		return nil, err
	} else if attached == nil || attached != replica {
		return nil, fmt.Errorf("%w: %w", ErrNotOpen, errortext.Cause(err))
	}
	return func(yield func(*RosterView[M]) bool) {
		var cursor replicas.Cursor
		roster, isFirst := &RosterView[M]{view: &View{}, empty: new(M)}, true
		for view := range node.Views(ctx) {
			if view.Freshness == FreshnessPending {
				continue
			}
			wasStale := roster.Stale()
			roster = roster.next(node, view, replica, cursor.Advance(view.LastGood(), replica))
			if (isFirst || len(roster.changed) > 0 || roster.Stale() != wasStale) && !yield(roster) {
				return
			}
			isFirst = false
		}
	}, nil
}
