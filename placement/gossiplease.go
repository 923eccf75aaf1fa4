package placement

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// gossipLease is the lease of StageGossip. It rests on published claims and hearsay.Contact: custody.go has the rules.
type gossipLease struct{ s *Shards }

func (g gossipLease) begin() {
	if g.s.custody.Load() == nil {
		g.s.startHolding()
	}
}

func (g gossipLease) fence(shard int) uint64 {
	c := g.s.custody.Load()
	if c == nil {
		g.s.startHolding()
		return 0
	}
	if fence := c.taken[shard].Load(); fence != 0 && g.s.isValid(c) {
		return fence
	}
	return 0
}

func (g gossipLease) hasMajority() bool { return g.s.node.Contact().Majority }

func (g gossipLease) problem() string {
	switch contact := g.s.node.Contact(); {
	case g.s.isInContact(contact):
		return ""
	case contact.Problem != "":
		return contact.Problem
	}
	return g.s.self + ": has no contact with a majority at the moment: it has just started, or members do not answer; " +
		"if this persists, run on that node: hearsay doctor"
}

func (g gossipLease) review() { g.s.reviewClaims() }

func (g gossipLease) release(shard int, to string) uint64 {
	r := g.s.reviewer
	if r == nil || !g.s.isValid(r.custody) {
		return 0
	}
	fence, hasChanged := r.release(shard, to)
	if hasChanged {
		g.s.reviewReleases()
	}
	return fence
}

func (g gossipLease) take(shard int, fence uint64) {
	if r := g.s.reviewer; r != nil {
		r.noteRelease(shard, fence)
		g.s.review()
	}
}

func (g gossipLease) promise(shard int) (fence uint64, d time.Duration) {
	r, contact := g.s.reviewer, g.s.node.Contact()
	fence = r.taken[shard].Load()
	if fence == 0 || r.promises.haveEnded || contact.Assured == 0 || contact.Lapses != r.lapses.Load() {
		return 0, 0
	}
	r.promises.add(shard, contact.Assured)
	return fence, contact.Assured
}

func (g gossipLease) endPromises() time.Duration {
	if r := g.s.reviewer; r != nil {
		return r.promises.end()
	}
	return 0
}

func (g gossipLease) heldCount() int {
	if r := g.s.reviewer; r != nil && r.wasInContact {
		return r.held.count()
	}
	return 0
}

func (g gossipLease) describe(p *hearsayv1.PlacementSettings) {
	if r := g.s.reviewer; r != nil {
		p.Claims, p.Fence = r.claimed.encode(g.s.config.Shards), r.greatestFence
	}
}

// resign does nothing, because the announcement itself ends the claims.
func (gossipLease) resign() {}

// close does nothing, because the claims go with the published entry.
func (gossipLease) close() {}

// isValid reports whether the node is in contact, and has had no lapse since it took its shards.
func (s *Shards) isValid(c *custody) bool {
	contact := s.node.Contact()
	return s.isInContact(contact) && contact.Lapses == c.lapses.Load()
}

// isInContact reports whether the placement may hold shards.
func (s *Shards) isInContact(c hearsay.Contact) bool {
	return c.Majority || c.Live && (s.config.HoldWithoutMajority || s.hasTimedOut(c))
}

// startHolding makes this node take shards from now on.
func (s *Shards) startHolding() {
	if s.node.Observer() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.custody.Load() != nil || s.isClosed {
		return
	}
	c := newCustody(s.config.Shards, s.handover != nil)
	c.greatestFence = clockFence(s.node.Now())
	s.custody.Store(c)
	s.reviewer = &reviewer{custody: c, others: newClaimCounts(s.config.Shards), claimants: map[string]bool{}}
	if err := s.publish(); err != nil { // the size of the state does not change later
		s.reviewer = nil
		s.warn("this member holds no shards, because it cannot publish its claims", "error", err)
		return
	}
	s.handleTerms()
	s.review()
	s.watchContact()
}
