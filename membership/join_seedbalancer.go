package membership

import (
	"net/netip"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/membership/internal/pace"
)

// seedBalancers asks again at the seeds that may be load balancers. Each connection to one can lead to another node, also to
// this one, and so its first answer does not show that all nodes behind it are in one cluster.
//
// A round closes these connections, and then sends Joins over new ones.
type seedBalancers struct {
	rounds int
	dueAt  Instant
	// closed has the addresses of a round that has not sent its Joins yet.
	closed []netip.AddrPort
}

// The first rounds come before a node takes itself for a new cluster. Then their distance doubles, up to 32 periods.
const (
	quickBalancerRounds  = 2 * foundingPeriods
	maxBalancerDoublings = 6
)

// askBalancers does the due part of a round, and returns the time of the next call. forgotten gets the connections to close.
func (l *lifecycle) askBalancers(forgotten *mailbox[netip.AddrPort]) Instant {
	b := &l.balancers
	switch {
	case len(l.cfg.ReliableNetworks) == 0 || l.stage != stageUp:
		return Never
	case l.now < b.dueAt:
		return b.dueAt
	case len(b.closed) > 0:
		for i := range l.seeds.list {
			if s := &l.seeds.list[i]; slices.Contains(b.closed, s.address) {
				l.contactSeed(s)
			}
		}
		b.closed = nil
	case b.rounds > 0 && l.pace.MayContact(pace.OthersThanSeed) && l.takesPartInSearch():
		for i := range l.seeds.list {
			if s := &l.seeds.list[i]; len(b.closed) < maxSoughtSeeds && l.mayBeBalancer(s) && !l.awaitsAnswer(s) {
				b.closed = append(b.closed, s.address)
				forgotten.add(s.address)
			}
		}
		if len(b.closed) > 0 {
			b.dueAt = l.now.Add(time.Millisecond) // the driver forgets after it has sent
			return b.dueAt
		}
	}
	// Without jitter, nodes that take turns at a balancer could reach the same ones each time.
	wait := l.cfg.ProbeInterval / 2 << min(max(b.rounds-quickBalancerRounds, 0), maxBalancerDoublings)
	b.rounds, b.dueAt = b.rounds+1, l.now.Add(wait/2+time.Duration(l.random.jitter.Int64N(int64(wait))))
	return b.dueAt
}

// mayBeBalancer reports whether a configured seed has led to this node or a member, although none has its address.
func (l *lifecycle) mayBeBalancer(s *seed) bool {
	return s.origin == seedConfigured && (s.echoes() || l.member(s.key) != nil) &&
		!l.cfg.ownAddress(s.address) && l.table.LookupAddress("", s.address) == nil
}

// awaitsAnswer reports whether the Join of an earlier round may still be on its way, as on a long link.
func (l *lifecycle) awaitsAnswer(s *seed) bool {
	return l.balancers.rounds > 1 && s.attempts > 0 && s.identity != seedEchoes && s.lastAt > l.afterPeriods(-silentPeriods)
}
