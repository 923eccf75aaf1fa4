package membership

import (
	"fmt"
	"slices"
)

// Freshness tells whether a view can be trusted. Only in a current view does the absence of a member mean that it
// is not there.
type Freshness uint8

// The values of Freshness. A node's view begins as pending, and never becomes so again.
const (
	// FreshnessCurrent: the node knows no reason to doubt its view.
	FreshnessCurrent Freshness = iota
	// FreshnessPending: the view has not been current yet. The node is joining, has just begun a cluster and may still
	// be found by an older one, or misses the members that it had before a restart.
	FreshnessPending
	// FreshnessStale: the view has been current. Now no member answers, most members have fallen silent together, or
	// the node is catching up after that or after a pause. See View.LastGood.
	FreshnessStale
)

var freshnessNames = [...]string{"current", "pending", "stale"}

// String returns "current", "pending" or "stale".
func (f Freshness) String() string { return freshnessNames[min(f, FreshnessStale)] }

// MarshalText returns the same text as String.
func (f Freshness) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// UnmarshalText parses the text of MarshalText.
func (f *Freshness) UnmarshalText(text []byte) error {
	i := slices.Index(freshnessNames[:], string(text))
	if i < 0 {
		return fmt.Errorf("membership: unknown freshness %q: use one of %q", text, freshnessNames)
	}
	*f = Freshness(i)
	return nil
}

// LastGood returns the view by which to route requests. That is v itself, unless v is stale. The members that have fallen
// silent are then as they were when last live, because they may have lost only their gossip with this node. For the same
// reason, a node that nobody answers disregards Member.Unreachable if it applies to more than two members. The node
// itself is live, even if the others have declared it dead. All other members, and the exported fields, are as in v.
//
// The JSON of a view does not have these members, so a view that was read from it returns itself.
func (v *View) LastGood() *View {
	if v.Freshness != FreshnessStale || v.lastGood == nil {
		return v
	}
	return v.lastGood
}

// keep sets the members that LastGood adds to a view that is not published yet. They are sorted by ID.
func (v *View) keep(members []viewMember) {
	if len(members) > 0 {
		good, lists := *v, v.with(members)
		good.live, good.gone = lists.live, lists.gone
		v.lastGood = &good
	}
}
