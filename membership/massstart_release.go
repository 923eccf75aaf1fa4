package membership

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// seedRelease tells the nodes that wait for this node, their busy seed, that it is no longer busy. Over QUIC and TCP, they neither
// complete their member tables nor contact anyone else until a message from the seed lacks EnvelopeFlagBusy. They ask for one only
// about once per probe interval (gossip_greeter.go), which remains the remedy if the release is lost.
//
// Coordinator.writeHeader calls noteWaiting, and Coordinator.Tick calls step.
type seedRelease struct {
	base
	// waiting has the sorted keys (hashes of IDs) of the members that were told that this node is busy, and are not released yet.
	waiting []uint64
	// nextAt is the earliest time of the next batch of releases.
	nextAt Instant
}

// noteWaiting is called with the receiver of each message that says that this node is busy.
func (r *seedRelease) noteWaiting(key uint64) {
	// Config.Partners is set if each peer needs a connection. Otherwise no node waits for a busy seed.
	if !r.cfg.Partners || r.livePeer(key) == nil {
		return
	}
	if i, isKnown := slices.BinarySearch(r.waiting, key); !isKnown {
		r.waiting = slices.Insert(r.waiting, i, key)
	}
}

// step sends the releases that are due, and returns when it must be called again. Each released node asks this node for the
// members that it lacks, so a batch has only as many nodes as a seed serves at the same time.
func (r *seedRelease) step() Instant {
	if len(r.waiting) == 0 {
		return Never
	}
	if dueAt := max(r.nextAt, r.pace.BusyUntil()); r.now < dueAt {
		return dueAt
	}
	if r.pace.InMassStart() && r.peers.countJoining() > 0 {
		return r.now.Add(r.retryDelay()) // released nodes would copy records that are about to change, and have to ask again
	}
	count := min(len(r.waiting), pace.MaxOpenJoins)
	for _, key := range r.waiting[:count] {
		if to, ok := r.peers.routeTo(key); ok { // the member may have died or left while it waited
			r.post(r.newEnvelope(to)) // the header says all
		}
	}
	r.waiting = r.waiting[count:]
	r.nextAt = r.now.Add(r.cfg.GossipInterval / releasesPerInterval)
	return r.nextAt
}

// releasesPerInterval is the number of batches of releases per gossip interval.
const releasesPerInterval = 8
