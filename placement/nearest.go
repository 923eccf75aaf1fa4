package placement

import (
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// NearestOwner returns the ID of the best owner to read a key from, or "" if there is none. That replica can lag
// behind the first owner, so the read may be stale. Package sharded never uses it.
//
// Among the owners that have the data, it prefers non-suspects, then those in the node's zone (if it has one), then
// the lowest hearsay.Node.RoundTrip. If no owner has the data yet (see Config.Handover), it returns the same as
// Owner.
//
// NearestOwner does not allocate.
func (s *Shards) NearestOwner(key []byte) string {
	t := s.Table()
	view := s.node.View()
	zone := s.node.Zone()
	shard := t.ShardOf(key)
	nearest := ""
	least := remoteness{}
	for _, owner := range t.assigned[shard] {
		m := &t.members[owner]
		if !m.isReadyFor(shard) {
			continue
		}
		if r := s.remotenessOf(m, view, zone); nearest == "" || r.isLess(least) {
			nearest = m.ID
			least = r
		}
	}
	if nearest == "" {
		return t.Owner(key)
	}
	return nearest
}

// remoteness is the key by which NearestOwner compares owners, with the most significant field first. Less is better.
type remoteness struct {
	// isDoubtful is true if the owner is a suspect, or the view already shows that it will lose its shards.
	isDoubtful bool
	// isElsewhere is true if the owner is in another zone, or this node has no zone.
	isElsewhere bool
	// roundTrip is the measured round-trip time to the owner, or the greatest duration if it is unknown.
	roundTrip time.Duration
}

func (s *Shards) remotenessOf(m *Member, view *hearsay.View, zone string) remoteness {
	seen, _ := view.Get(m.ID)
	roundTrip, isKnown := s.node.RoundTrip(m.ID)
	if !isKnown {
		roundTrip = math.MaxInt64
	}
	return remoteness{
		isDoubtful:  seen.Status == hearsay.StatusSuspect || !seen.Available(),
		isElsewhere: zone == "" || m.Zone != zone,
		roundTrip:   roundTrip,
	}
}

func (r remoteness) isLess(o remoteness) bool {
	switch {
	case r.isDoubtful != o.isDoubtful:
		return o.isDoubtful
	case r.isElsewhere != o.isElsewhere:
		return o.isElsewhere
	}
	return r.roundTrip < o.roundTrip
}
