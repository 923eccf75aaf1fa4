package quorum

import (
	"maps"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// holdings has the locks that this process wants, holds or has dropped. Users of locks change it through lockSet.
// session.go sends the wanted and dropped locks to the Raft leader as the process's "wishes", and brings back grants.
//
// A lock is dropped when the process stops using it, and released when the group has committed that. The process always
// drops first, so the next holder cannot overlap with it.
//
// A process can have thousands of names, so an input visits only those that it has touched.
type holdings struct {
	sets map[string]*lockSet
	// wantBytes is the size of wishes that ask for all locks of all sets.
	wantBytes int
	// wants has the wants of the latest wishes, by name. It omits the sets that have all their locks, because a granted lock
	// stays until it is dropped.
	wants map[string]quorumv1.Want
	// stale has the names whose entry in wants may be out of date.
	stale map[string]bool
	// touched has the names whose sets have changed since the last reviewLease. They may repeat.
	touched []string
	// drops has the dropped locks whose release is not confirmed yet, oldest first.
	drops []quorumv1.Grant
	// sentDrops is the number of leading entries of drops that are in the latest wishes. These entries must not change.
	sentDrops int
	// earlierDrops counts the entries that have ever been removed from drops. So drops[i] has the sequence number
	// earlierDrops+i, by which the leader confirms it.
	earlierDrops uint64
	// count is the number of locks that are held or in drops. The leader should count no more for the session.
	count int
	// firstToken is the token with which the first session of this process was opened, or 0. Grants to this node ID with
	// lower tokens belong to an earlier process.
	firstToken uint64
	// floor is the greatest token that the process has seen, in any group. The leader makes new tokens greater.
	floor uint64
	// hasChanged is true if the wanted or dropped locks have changed since takeWishes.
	hasChanged bool
	// hasLease is true if the session had a lease at the last reviewLease. It can be stale, so it never decides whether a
	// lock is held.
	hasLease bool
	// tenures has the calls of Lead whose function is running, by the name of the lock.
	tenures map[string]*tenure
	// longSessions has a session for each lock with a TTL (ttl_session.go). These locks are not in count.
	longSessions []*longSession
	// usesLongLeases is true once this process has asked for a lock with a TTL.
	usesLongLeases bool
}

// maxWantBytes keeps the wishes of a process within one call. A set takes wantOverhead besides its name and its bitmap.
const (
	maxWantBytes = 128 << 10
	wantOverhead = 16
)

func newHoldings() holdings {
	return holdings{sets: map[string]*lockSet{}, stale: map[string]bool{}, tenures: map[string]*tenure{}}
}

// touch notes that the set with a name has other tokens, wants other locks, or was closed.
func (h *holdings) touch(name string) {
	h.touched = append(h.touched, name)
	_, isWanted := h.wants[name]
	if isWanted || h.sets[name] != nil {
		h.stale[name] = true
	} else {
		delete(h.stale, name) // or a member without a group would collect every name that it has tried
	}
}

func (h *holdings) raiseFloor(token uint64) {
	if token < locks.MaxToken {
		h.floor = max(h.floor, token)
	}
}

// take accepts the locks of a grant that are still wanted, and drops the others. Grant.Width is the size of the set for
// which the grant was made, which may have been reopened with another size since.
func (h *holdings) take(grant quorumv1.Grant) {
	h.raiseFloor(grant.Token)
	h.count += len(grant.Slots)
	h.touch(grant.Name)
	s := h.sets[grant.Name]
	isForOpenSet := s != nil && grant.Width == uint32(len(s.tokens))
	for _, slot := range grant.Slots {
		if isForOpenSet && slot < grant.Width && s.wanted.Has(int(slot)) {
			s.tokens[slot].Store(grant.Token)
			s.hasNews = true
		} else {
			h.drop(grant.Name, slot, grant.Token)
		}
	}
}

// drop queues the release of a lock. Locks of one grant share an entry, as long as that has not been sent.
func (h *holdings) drop(name string, slot uint32, token uint64) {
	if len(h.drops) == h.sentDrops || h.drops[len(h.drops)-1].Token != token {
		h.drops = append(h.drops, quorumv1.Grant{Name: name, Token: token})
	}
	last := &h.drops[len(h.drops)-1]
	last.Slots = append(last.Slots, slot)
	h.hasChanged = true
}

// takeWishes returns the wants that have changed, and as many drops as fit into a renewal, and marks them as sent.
func (h *holdings) takeWishes() (changed []quorumv1.Want, drops []quorumv1.Grant) {
	if len(h.wants) == 0 {
		h.wants = map[string]quorumv1.Want{} // a map that was large once stays slow to iterate
	}
	for _, name := range slices.Sorted(maps.Keys(h.stale)) {
		want := quorumv1.Want{Name: name}
		if s := h.sets[name]; s != nil && s.lacksLocks() {
			want.Width = uint32(len(s.tokens))
			want.Slots = s.wanted
			h.wants[name] = want
		} else {
			delete(h.wants, name)
		}
		changed = append(changed, want)
	}
	h.stale = map[string]bool{}
	drops = grantsThatFit(h.drops)
	h.sentDrops = len(drops)
	h.hasChanged = false
	return changed, drops
}

// confirmDrops removes the drops with sequence numbers below released, which the leader has committed.
func (h *holdings) confirmDrops(released uint64) {
	for ; h.sentDrops > 0 && h.earlierDrops < released; h.sentDrops-- {
		h.count -= len(h.drops[0].Slots)
		h.drops = h.drops[1:]
		h.earlierDrops = h.earlierDrops + 1
	}
	if h.sentDrops == 0 && len(h.drops) > 0 { // the remaining drops need another renewal
		h.hasChanged = true
	}
}

// forget clears all tokens and drops, because their session is over. The wanted locks stay, and the next session asks for
// them.
func (h *holdings) forget() {
	for _, s := range byName(h.sets) {
		for slot := range s.tokens {
			s.tokens[slot].Store(0)
		}
		s.hasNews = true
		h.touch(s.name)
	}
	if h.count > 0 {
		h.hasChanged = true
	}
	h.earlierDrops += uint64(len(h.drops))
	h.drops = nil
	h.sentDrops = 0
	h.count = 0
}

// reviewLease runs after each input. It cancels the functions of Lead whose lease has run out, and signals the sets whose
// locks or lease have changed. It returns the monotonic time at which the lease ends, or never.
func (g *Group) reviewLease() (endsAt time.Duration) {
	h := &g.holdings
	remaining := g.lease.Load().remaining(g.now)
	if h.hasLease != (remaining > 0) {
		for _, s := range byName(h.sets) {
			s.hasNews = true
			h.touched = append(h.touched, s.name)
		}
	}
	for _, name := range h.touched {
		g.reviewName(name)
	}
	h.touched = nil
	g.reportLease(remaining)
	h.hasLease = remaining > 0
	if !h.hasLease {
		return never
	}
	return g.in(remaining)
}

// reviewName tells those who hold a name or wait for it what has changed.
func (g *Group) reviewName(name string) {
	if t := g.holdings.tenures[name]; t != nil && t.remainingAt(g.now) == 0 {
		t.cancel(ErrLeaseLost)
	}
	if s := g.holdings.sets[name]; s != nil && s.hasNews {
		s.hasNews = false
		select {
		case s.changed <- struct{}{}:
		default: // a signal is pending already
		}
	}
	g.waits.unpark(name)
}
