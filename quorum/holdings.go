package quorum

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// holdings has the locks that this process wants, holds or has dropped. Users of locks change it through lockSet.
// session.go sends the wanted and dropped locks to the Raft leader as the process's "wishes", and brings back grants.
//
// A lock is dropped when the process stops using it, and released when the group has committed that. The process always
// drops first, so the next holder cannot overlap with it.
type holdings struct {
	// sets has the open sets of locks. Their names are unique.
	sets []*lockSet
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
	// turns has the calls of Lead whose function is running.
	turns []*turn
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

func (h *holdings) find(name string) *lockSet {
	for _, s := range h.sets {
		if s.name == name {
			return s
		}
	}
	return nil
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
	s := h.find(grant.Name)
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

// takeWishes returns the wanted locks, and as many drops as fit into a renewal, and marks them as sent.
func (h *holdings) takeWishes() (wants []quorumv1.Want, drops []quorumv1.Grant) {
	for _, s := range h.sets {
		if len(s.wanted) > 0 {
			wants = append(wants, quorumv1.Want{Name: s.name, Width: uint32(len(s.tokens)), Slots: s.wanted})
		}
	}
	drops = grantsThatFit(h.drops)
	h.sentDrops = len(drops)
	h.hasChanged = false
	return wants, drops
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
	for _, s := range h.sets {
		for slot := range s.tokens {
			s.tokens[slot].Store(0)
		}
		s.hasNews = true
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
	for _, t := range h.turns {
		if t.remainingAt(g.now) == 0 {
			t.cancel(ErrLeaseLost)
		}
	}
	for _, s := range h.sets {
		if s.hasNews || h.hasLease != (remaining > 0) {
			s.hasNews = false
			select {
			case s.changed <- struct{}{}:
			default: // a signal is pending already
			}
		}
	}
	g.reportLease(remaining)
	h.hasLease = remaining > 0
	if !h.hasLease {
		return never
	}
	return g.in(remaining)
}
