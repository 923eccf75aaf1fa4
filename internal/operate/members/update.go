package members

import (
	"context"
	"iter"
	"slices"

	"github.com/hearsay-gossip/hearsay"
)

// Update is the latest roster with the view from which it is. Only the view tells which members of a stale roster answer.
type Update struct {
	Roster *hearsay.RosterView[hearsay.Metadata]
	View   *hearsay.View
	// Changed has the sorted IDs of the members that have changed in the roster or, around a stale one, in the view.
	Changed []string
}

// IsDead reports whether the roster keeps another member although the view shows it as dead.
func (u Update) IsDead(id string) bool { return u.isKept(id) && !u.status(id).Live() }

// IsSilent is IsDead, but also counts the suspects of a stale roster.
func (u Update) IsSilent(id string) bool {
	return u.IsDead(id) || u.isKept(id) && u.status(id) == hearsay.StatusSuspect
}

// isKept reports whether a stale roster has a member, and that is not the node itself.
func (u Update) isKept(id string) bool {
	if !u.Roster.Stale() || id == u.View.Self {
		return false
	}
	_, ok := u.Roster.Get(id)
	return ok
}

func (u Update) status(id string) hearsay.Status {
	m, _ := u.View.Get(id)
	return m.Status
}

// Updates is hearsay.Rosters for the metadata of a node. It also yields when only the view behind a stale roster changes.
// The iterator is for one loop.
func Updates(ctx context.Context, node hearsay.AnyNode) (iter.Seq[Update], error) {
	tap := &viewTap{AnyNode: node}
	rosters, err := hearsay.Rosters(ctx, tap, node.Metadata())
	if err != nil {
		return nil, err
	}
	return func(yield func(Update) bool) {
		var last Update
		var latest *hearsay.RosterView[hearsay.Metadata]
		tap.afterView = func(view *hearsay.View) bool {
			if latest == nil { // the view is pending
				return true
			}
			isNew := latest != last.Roster
			last = last.next(latest, view)
			if !isNew && len(last.Changed) == 0 {
				return true
			}
			return yield(last)
		}
		for roster := range rosters {
			latest = roster
		}
	}, nil
}

// next returns the update after u.
func (u Update) next(roster *hearsay.RosterView[hearsay.Metadata], view *hearsay.View) Update {
	next := Update{Roster: roster, View: view}
	if roster != u.Roster {
		next.Changed = roster.Changed()
	}
	if u.Roster == nil || !u.Roster.Stale() && !roster.Stale() {
		return next
	}
	ids := slices.Clone(next.Changed)
	for _, m := range view.Changes(u.View) {
		ids = append(ids, m.ID)
	}
	if u.Roster.Stale() != roster.Stale() {
		for m := range roster.Members() {
			if m.Status == hearsay.StatusSuspect { // IsSilent has changed
				ids = append(ids, m.ID)
			}
		}
	}
	slices.Sort(ids)
	next.Changed = slices.Compact(ids)
	return next
}

// viewTap is a node that passes each view to afterView, once the loop over its Views has handled it.
type viewTap struct {
	hearsay.AnyNode
	// afterView reports whether the loop goes on.
	afterView func(*hearsay.View) bool
}

// Views implements hearsay.AnyNode.
func (n *viewTap) Views(ctx context.Context) iter.Seq[*hearsay.View] {
	return func(yield func(*hearsay.View) bool) {
		for view := range n.AnyNode.Views(ctx) {
			if !yield(view) || !n.afterView(view) {
				return
			}
		}
	}
}
