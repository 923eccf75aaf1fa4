package quorum

import (
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// holdings has the locks that this process wants, holds or has dropped.
type holdings struct {
	sets []*lockSet
	// drops wait until the leader has released them. The first sentDrops are in the latest wishes.
	drops     []quorumv1.Grant
	sentDrops int
	// earlierDrops counts those that wait no more.
	earlierDrops uint64
	// count is the number of locks in sets and drops.
	count int
	// firstToken has opened the first session of the process, or is 0.
	firstToken uint64
	// floor is the greatest token that the process has seen, in any group.
	floor      uint64
	hasChanged bool
	// hasLease is what the sets were last told.
	hasLease bool
	// terms are the running functions of Lead.
	terms []*term
	// longSessions have the locks with a TTL, which are not in count. usesLongLeases: there has been one.
	longSessions   []*longSession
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

// take accepts the locks of a grant that are still wanted, and drops the others.
func (h *holdings) take(grant quorumv1.Grant) {
	h.raiseFloor(grant.Token)
	h.count += len(grant.Slots)
	s := h.find(grant.Name)
	for _, slot := range grant.Slots {
		if s != nil && grant.Width == uint32(len(s.tokens)) && slot < grant.Width && s.wanted.Has(int(slot)) {
			s.tokens[slot].Store(grant.Token)
			s.hasNews = true
		} else {
			h.drop(grant.Name, slot, grant.Token)
		}
	}
}

func (h *holdings) drop(name string, slot uint32, token uint64) {
	if len(h.drops) == h.sentDrops || h.drops[len(h.drops)-1].Token != token {
		h.drops = append(h.drops, quorumv1.Grant{Name: name, Token: token})
	}
	last := &h.drops[len(h.drops)-1]
	last.Slots, h.hasChanged = append(last.Slots, slot), true
}

func (h *holdings) takeWishes() (wants []quorumv1.Want, drops []quorumv1.Grant) {
	for _, s := range h.sets {
		if len(s.wanted) > 0 {
			wants = append(wants, quorumv1.Want{Name: s.name, Width: uint32(len(s.tokens)), Slots: s.wanted})
		}
	}
	drops = firstPart(h.drops)
	h.sentDrops, h.hasChanged = len(drops), false
	return wants, drops
}

// settle forgets the drops up to a number, which the leader has released.
func (h *holdings) settle(released uint64) {
	for ; h.sentDrops > 0 && h.earlierDrops < released; h.sentDrops-- {
		h.count -= len(h.drops[0].Slots)
		h.drops, h.earlierDrops = h.drops[1:], h.earlierDrops+1
	}
	h.hasChanged = h.hasChanged || h.sentDrops == 0 && len(h.drops) > 0
}

// forget removes all that belongs to a session. The wanted locks stay.
func (h *holdings) forget() {
	for _, s := range h.sets {
		for slot := range s.tokens {
			s.tokens[slot].Store(0)
		}
		s.hasNews = true
	}
	h.earlierDrops += uint64(len(h.drops))
	h.drops, h.sentDrops, h.count = nil, 0, 0
}

// reviewLease tells the users of locks what has changed, and returns the end of the lease.
func (g *Group) reviewLease() (endsAt time.Duration) {
	h, remaining := &g.holdings, g.lease.Load().remaining(g.now)
	for _, t := range h.terms {
		if t.remainingAt(g.now) == 0 {
			t.cancel(ErrLeaseLost)
		}
	}
	for _, s := range h.sets {
		if s.hasNews || h.hasLease != (remaining > 0) {
			s.hasNews = false
			select {
			case s.changed <- struct{}{}:
			default:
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
