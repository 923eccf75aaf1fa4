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
	// FreshnessCurrent means that the node knows no reason to doubt its view.
	FreshnessCurrent Freshness = iota
	// FreshnessPending means that the view has not been current yet. The node is joining, has just begun a cluster and may still
	// be found by an older one, or misses the members that it had before a restart.
	FreshnessPending
	// FreshnessStale means that the view has been current. Now no member answers, most members have fallen silent together, or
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

// LastGood returns the view by which to route requests. That is v itself, unless v is stale.
//
// A stale view may only mean that this node's gossip is cut off, while requests still get through. So the result differs
// from v in three ways:
//
//   - The members that have fallen silent appear as they were when last live.
//   - If no member responds, and more than two are Member.Unreachable, that mark is removed, since a firewall is as likely
//     a cause.
//   - This node is live, even if the others have declared it dead.
//
// The JSON of a view lacks this information, so a view that was read from JSON returns itself.
func (v *View) LastGood() *View {
	if v.Freshness != FreshnessStale || v.lastGood == nil {
		return v
	}
	return v.lastGood
}

// keep prepares the result of LastGood, in which members replace their entries in v. They must be sorted by ID, and v must not be
// published yet.
func (v *View) keep(members []viewMember) {
	if len(members) > 0 {
		good, lists := *v, v.with(members)
		good.live = lists.live
		good.gone = lists.gone
		v.lastGood = &good
	}
}
