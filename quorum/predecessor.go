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

// A long lease can outlast its group, whose successor has no log. So all members gossip and store a summary of the long leases
// that were ever asked for. A new group opens a session in their place, and grants none of these locks until that has expired.

// predecessorKey is the key of that session. Group.newID never returns it.
const predecessorKey = math.MaxUint64

// longLeases is the summary. It only grows.
type longLeases struct {
	// period is that of the longest lease, in microseconds.
	period uint64
	// names is a Bloom filter.
	names uint64
}

func (a longLeases) merge(b longLeases) longLeases {
	longest := microseconds(locks.MaxTTL / locktable.LeasePeriods)
	return longLeases{min(max(a.period, b.period), longest), a.names | b.names}
}

func (a longLeases) mayInclude(name string) bool {
	bits := filterBits(name)
	return strings.HasPrefix(name, leadPrefix) && a.names&bits == bits
}

func filterBits(name string) uint64 {
	hash := crc32.ChecksumIEEE([]byte(name))
	return 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63)
}

func (g *Group) knownLongLeases() longLeases {
	return longLeases{g.log.Identity.LongPeriod, g.log.Identity.LongNames}
}

func (g *Group) noteLongLeases(news longLeases) {
	all := g.knownLongLeases().merge(news)
	if all == g.knownLongLeases() || g.version < versionLongLeases {
		return
	}
	g.log.Identity.LongPeriod, g.log.Identity.LongNames = all.period, all.names
	g.saveWhole()
}

func (g *Group) announceLongLease(s *longSession) {
	g.holdings.usesLongLeases = true
	g.noteLongLeases(longLeases{microseconds(s.period), filterBits(s.name)})
	g.advertise()
}

// planPredecessor adds to the command with which a group begins to grant locks.
func (l *leader) planPredecessor(plan *locktable.Plan) {
	period := l.g.knownLongLeases().period
	if period > 0 {
		plan.Command.Open = append(plan.Command.Open, quorumv1.Session{Key: predecessorKey, Member: l.g.node.ID(), Period: period})
	}
}

// awaitsPredecessor reports whether a lock may still be held under a lease of an earlier group.
func (l *leader) awaitsPredecessor(name string) bool {
	return l.r.table.Session(predecessorKey) != nil && l.g.knownLongLeases().mayInclude(name)
}

// predecessorWait returns the rest of that wait.
func (l *leader) predecessorWait() time.Duration {
	s := l.r.table.Session(predecessorKey)
	if s == nil {
		return 0
	}
	return max(locktable.ExpiryPeriods*locktable.Period(s.Period)-l.g.ago(l.graceAt), 0)
}

func (g *Group) predecessorFinding(o *quorumv1.Overview) *hearsay.Finding {
	wait := (time.Duration(o.PredecessorWait) * time.Microsecond).Round(time.Second)
	return g.finding(findingForming,
		fmt.Sprintf("locks that have had a TTL are not granted for another %v, because a lease of the previous quorum may last that long", wait),
		"wait, or stop the job on all hosts and give its lock another name")
}
