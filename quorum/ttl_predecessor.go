package quorum

import (
	"fmt"
	"hash/crc32"
	"math"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"github.com/hearsay-gossip/hearsay/quorum/internal/locktable"
)

// The lease of a lock with a TTL, a "long lease", can outlast the group that gave it. A group that follows by a recovery
// or a new founding has no log of this predecessor, and could grant the lock a second time.
//
// So members gossip and store a summary of all long leases that were ever asked for. When a new group begins to grant, it
// opens a placeholder session with the longest of these leases, which nobody renews. It grants none of the summarized
// locks until that session has expired. As the session is in the Raft log, later leaders of the group wait too.

// predecessorKey is the key of the placeholder session. Group.newID never returns it.
const predecessorKey = math.MaxUint64

// longLeases is the summary. It only grows, so summaries can be merged in any order.
type longLeases struct {
	// interval is the session interval of the longest lease, in microseconds: its TTL divided by locktable.LeaseIntervals.
	interval uint64
	// names is a Bloom filter of the locks' names. A false positive only delays a grant.
	names uint64
}

func (a longLeases) merge(b longLeases) longLeases {
	longest := microseconds(locks.MaxTTL / locktable.LeaseIntervals)
	return longLeases{min(max(a.interval, b.interval), longest), a.names | b.names}
}

// mayInclude reports whether the lock name may have had a long lease. Only the locks of Lead can.
func (a longLeases) mayInclude(name string) bool {
	bits := filterBits(name)
	return strings.HasPrefix(name, leadPrefix) && a.names&bits == bits
}

// filterBits returns the bits, up to three, that stand for name in the Bloom filter.
func filterBits(name string) uint64 {
	hash := crc32.ChecksumIEEE([]byte(name))
	return 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63)
}

// knownLongLeases returns this member's summary, which is stored with its identity.
func (g *Group) knownLongLeases() longLeases {
	return longLeases{g.log.Identity.LongPeriod, g.log.Identity.LongNames}
}

// noteLongLeases merges news into this member's summary, and saves the result if it has changed.
func (g *Group) noteLongLeases(news longLeases) {
	all := g.knownLongLeases().merge(news)
	if all == g.knownLongLeases() {
		return
	}
	g.log.Identity.LongPeriod = all.interval
	g.log.Identity.LongNames = all.names
	g.saveWhole()
}

// advertiseLongLease adds the lock of s to the summary and publishes that, before the session asks for the lock.
func (g *Group) advertiseLongLease(s *longSession) {
	g.holdings.usesLongLeases = true
	g.noteLongLeases(longLeases{microseconds(s.interval), filterBits(s.name)})
	g.publishAdvert()
}

// planPredecessor adds the placeholder session to the command with which a group begins to grant locks.
func (l *leader) planPredecessor(plan *locktable.Plan) {
	interval := l.g.knownLongLeases().interval
	if interval > 0 {
		placeholder := quorumv1.Session{Key: predecessorKey, Member: l.g.node.ID(), Period: interval}
		plan.Command.Open = append(plan.Command.Open, placeholder)
	}
}

// awaitsPredecessor reports whether a lock may still be held under a lease of an earlier group.
func (l *leader) awaitsPredecessor(name string) bool {
	return l.r.table.Session(predecessorKey) != nil && l.g.knownLongLeases().mayInclude(name)
}

// predecessorWait returns the time until the placeholder session expires, or 0 without one.
func (l *leader) predecessorWait() time.Duration {
	s := l.r.table.Session(predecessorKey)
	if s == nil {
		return 0
	}
	return max(locktable.ExpiryIntervals*locktable.Interval(s.Period)-l.g.ago(l.servingSince), 0)
}

// predecessorFinding explains that wait in the result of Status.
func (g *Group) predecessorFinding(o *quorumv1.Overview) *hearsay.Finding {
	wait := (time.Duration(o.PredecessorWait) * time.Microsecond).Round(time.Second)
	return g.finding(findingForming,
		fmt.Sprintf("locks that have had a TTL are not granted for another %v, because a lease of the previous quorum may last that long", wait),
		"wait, or stop the job on all hosts and give its lock another name")
}
