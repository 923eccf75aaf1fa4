package membership

import (
	"math/rand/v2"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// probeRing is the random order of the probes. It is a shuffled list of the members,
// which is shuffled again at its end. Of n members, each is therefore probed once in a
// round of n probes, and is never left out for more than 2n−1 probes (SWIM §4.3).
type probeRing struct {
	keys     []uint64
	position int
	rng      *rand.Rand
	// addNew has read the table up to version, at readAt.
	version uint64
	readAt  Instant
}

const (
	// maxRing is the largest number of members in the rest of a round. Others follow in the
	// next one.
	maxRing = 1 << 17
	// maxRingSearch is the number of members that add examines.
	maxRingSearch = 1024
)

// addNew adds the members that have joined or returned since its last call, unless a round is about to begin.
func (r *probeRing) addNew(now Instant, table *records.Table) {
	if r.position < len(r.keys) {
		for e := range table.ChangedSince(r.version) {
			if e.Live() && e.VerdictChangedAt() > r.readAt {
				r.add(e.Key())
			}
		}
	}
	r.version, r.readAt = table.Version(), now
}

// add inserts a member at a random place in the rest of the round, unless it is one of the
// next there. In large clusters, a member can be in a round twice.
func (r *probeRing) add(key uint64) {
	rest := r.keys[r.position:]
	if len(rest) >= maxRing || slices.Contains(rest[:min(len(rest), maxRingSearch)], key) {
		return
	}
	r.keys = append(r.keys, key)
	last := len(r.keys) - 1
	other := r.position + r.rng.IntN(last-r.position+1)
	r.keys[last], r.keys[other] = r.keys[other], r.keys[last]
}

// next returns the next member for which isWanted is true, and whether there is one. At
// the end of a round, refill appends the members of the next one.
func (r *probeRing) next(isWanted func(key uint64) bool, refill func(keys []uint64) []uint64) (uint64, bool) {
	for range 2 {
		for r.position < len(r.keys) {
			key := r.keys[r.position]
			r.position++
			if isWanted(key) {
				return key, true
			}
		}
		r.keys, r.position = refill(r.keys[:0]), 0
		r.rng.Shuffle(len(r.keys), func(i, j int) { r.keys[i], r.keys[j] = r.keys[j], r.keys[i] })
	}
	return 0, false
}
