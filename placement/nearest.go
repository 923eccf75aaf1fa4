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
	t, view, zone := s.Table(), s.node.View(), s.node.Zone()
	shard := t.ShardOf(key)
	nearest, least := "", remoteness{}
	for _, owner := range t.assigned[shard] {
		m := &t.members[owner]
		if m.Ready != "" && !m.Ready.Has(shard) {
			continue
		}
		if r := s.remotenessOf(m, view, zone); nearest == "" || r.isLess(least) {
			nearest, least = m.ID, r
		}
	}
	if nearest == "" {
		return t.Owner(key)
	}
	return nearest
}

// remoteness orders the owners for a read.
type remoteness struct {
	// isDoubtful: the member is a suspect, or the view already shows that it will lose its shards.
	isDoubtful  bool
	isElsewhere bool
	roundTrip   time.Duration
}

func (s *Shards) remotenessOf(m *Member, view *hearsay.View, zone string) remoteness {
	seen, _ := view.Get(m.ID)
	roundTrip, isKnown := s.node.RoundTrip(m.ID)
	if !isKnown {
		roundTrip = math.MaxInt64
	}
	return remoteness{seen.Status == hearsay.StatusSuspect || !seen.Available(), zone == "" || m.Zone != zone, roundTrip}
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
