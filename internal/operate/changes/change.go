package changes

import (
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// The kinds of a Change.
const (
	// Joined: the member has become live, or has begun to match the filter.
	Joined = "joined"
	// Left: it has left, is removed or in quarantine, or has ceased to match the filter. See also Net.Self.
	Left = "left"
	// Died: it has stopped answering.
	Died = "died"
	// Restarted: it is live in another generation.
	Restarted = "restarted"

	Labels    = "labels"
	Roles     = "roles"
	Services  = "services"
	Health    = "health"
	Version   = "version"
	Addresses = "addresses"
	// Status: it has another status, such as leaving. A suspicion does not count, but in Events, a change of Unreachable does.
	Status = "status"
)

// Kinds has all kinds, in their order in a Change.
var Kinds = []string{Joined, Left, Died, Restarted, Labels, Roles, Services, Health, Version, Addresses, Status}

// Change is the difference between two states of a member. Its slices and maps are shared; do not change them.
type Change struct {
	// Kinds says what has changed.
	Kinds []string `json:"changes"`
	// Member is the member after the change. One that is no longer live has its last roles, labels and services.
	Member members.Member `json:"member"`
	// Before is the member before the change, or nil if it was not live.
	Before *members.Member `json:"before,omitempty"`
}

// GossipEvent marks an event.
func (Change) GossipEvent() {}

// Has reports whether the change is of a kind.
func (c Change) Has(kind string) bool { return slices.Contains(c.Kinds, kind) }

// IsOwnAbsence reports whether the node of Net.Self has Left because the view shows it as dead. It is no method, because package admin
// exports those.
func IsOwnAbsence(c Change) bool { return c.Has(Left) && c.Member.Status == hearsay.StatusDead }

// HasFirstMetadata reports whether a live member had no roles, labels or version before the change, and has some now.
func (c Change) HasFirstMetadata() bool {
	return c.Before != nil && isBare(*c.Before) && !isBare(c.Member)
}

func isBare(m members.Member) bool { return len(m.Roles)+len(m.Labels)+len(m.AppVersion) == 0 }

// kindsBetween returns what has changed for a reader that sees only the live members that match the filter.
func (n *Net) kindsBetween(before *members.Member, after members.Member) (kinds []string) {
	wasSeen, isSeen := before != nil && n.Filter.Match(*before), after.Status.Live() && n.Filter.Match(after)
	isDead := after.Status == hearsay.StatusDead && after.ID != n.Self
	switch {
	case before != nil && isDead && n.Filter.Match(reachable(*before)):
		return []string{Died}
	case !wasSeen && !isSeen:
		return nil
	case before == nil:
		return []string{Joined}
	case !after.Status.Live():
		return []string{Left}
	}
	add := func(kind string, holds bool) {
		if holds {
			kinds = append(kinds, kind)
		}
	}
	add(Joined, !wasSeen)
	add(Left, !isSeen)
	add(Restarted, before.Generation != after.Generation)
	add(Labels, !maps.Equal(before.Labels, after.Labels))
	add(Roles, !slices.Equal(before.Roles, after.Roles))
	add(Services, !slices.Equal(before.Services, after.Services))
	add(Health, before.Health != after.Health || !maps.Equal(before.ServiceHealth, after.ServiceHealth))
	add(Version, before.AppVersion != after.AppVersion)
	add(Addresses, !slices.Equal(before.Endpoints, after.Endpoints))
	add(Status, withoutSuspicion(before.Status) != withoutSuspicion(after.Status) || n.reportsUnreachable && before.Unreachable != after.Unreachable)
	return kinds
}

// reachable returns a member as it was before its port closed. A reader of available members still learns of its death.
func reachable(m members.Member) members.Member {
	m.Unreachable = false
	return m
}

// withoutSuspicion counts a suspect as up. Most suspects are alive, and no reader should act on them.
func withoutSuspicion(s hearsay.Status) hearsay.Status {
	if s == hearsay.StatusSuspect {
		return hearsay.StatusUp
	}
	return s
}

// Net has one change for each member: from its state before the first change that was added to that after the last one.
// The zero value is empty, and has all members. It is not safe for concurrent use.
type Net struct {
	// Filter selects the members.
	Filter members.Filter
	// Self is empty, or the ID of the reader's own node. That is running, so when the view shows it as dead, it has Left.
	Self string
	// reportsUnreachable is for a reader that cannot set a filter, and so decides itself which members are available.
	reportsUnreachable bool
	byID               map[string]Change
}

// Add adds the next change of a member, whose Kinds it ignores. It reports whether the member now differs from its first state.
func (n *Net) Add(c Change) bool {
	id := c.Member.ID
	if earlier, ok := n.byID[id]; ok {
		c.Before = earlier.Before
	}
	c.Kinds = n.kindsBetween(c.Before, c.Member)
	if len(c.Kinds) == 0 {
		delete(n.byID, id)
		return false
	}
	if n.byID == nil {
		n.byID = map[string]Change{}
	}
	n.byID[id] = c
	return true
}

// Take returns the changes, sorted by ID, and empties the Net.
func (n *Net) Take() []Change {
	var all []Change
	for _, id := range slices.Sorted(maps.Keys(n.byID)) {
		all = append(all, n.byID[id])
	}
	n.byID = nil
	return all
}
