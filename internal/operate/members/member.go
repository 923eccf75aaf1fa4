package members

import (
	"iter"

	"github.com/hearsay-gossip/hearsay"
)

// Member is a member with the metadata that it publishes. The metadata is empty, and not nil, if the node has not
// received any. Callers must not change the slices and the map.
type Member struct {
	hearsay.Member
	Roles  []string          `json:"roles"`
	Labels map[string]string `json:"labels"`
	// AppVersion is the version of the member's application.
	AppVersion string `json:"app_version"`
}

// Describe combines a member with its metadata, which may be nil.
func Describe(m hearsay.Member, metadata *hearsay.Metadata) Member {
	described := Member{Member: m}
	if metadata != nil {
		described.Roles, described.Labels, described.AppVersion = metadata.Roles, metadata.Labels, metadata.Version
	}
	if described.Roles == nil {
		described.Roles = []string{}
	}
	if described.Labels == nil {
		described.Labels = map[string]string{}
	}
	return described
}

// Of combines a member with the metadata that a node has of it. For a member that is gone, this is the last metadata.
func Of(node *hearsay.Node, m hearsay.Member) Member {
	metadata, _ := node.Metadata().Of(m.ID)
	return Describe(m, metadata)
}

// HealthOf returns the worst health of a member and some of its services.
func HealthOf(m Member, services []string) hearsay.Health {
	worst := m.Health
	for _, name := range services {
		worst = max(worst, m.ServiceHealth[name])
	}
	return worst
}

// Select returns the members that match a filter, in their order. The result is not nil.
func Select(node *hearsay.Node, all iter.Seq[hearsay.Member], f Filter) []Member {
	selected := []Member{}
	for m := range all {
		if described := Of(node, m); f.Match(described) {
			selected = append(selected, described)
		}
	}
	return selected
}

// FreshnessOf returns the freshness of a roster, which is never pending.
func FreshnessOf(roster *hearsay.RosterView[hearsay.Metadata]) hearsay.Freshness {
	if roster.Stale() {
		return hearsay.FreshnessStale
	}
	return hearsay.FreshnessCurrent
}

// Callable iterates over the members that a call is meant for: the live ones, and then those that are returning.
func Callable(view *hearsay.View) iter.Seq[hearsay.Member] {
	return func(yield func(hearsay.Member) bool) {
		for m := range view.Members() {
			if !yield(m) {
				return
			}
		}
		for m := range view.Gone() {
			if m.Returning && !yield(m) {
				return
			}
		}
	}
}
