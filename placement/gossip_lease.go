package placement

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/placement/internal/claims"
)

// gossipLease is the lease of a placement without Config.Quorum. lease.go documents its methods.
//
// It rests on two things. The node's contact (hearsay.Contact) says whether this member reaches a majority of the
// cluster. A claim is a bit in the member's published state, which tells the others to keep off a shard. Package claims
// has the rules and the argument for their safety, and gossip_review.go applies them.
type gossipLease struct {
	// noGroup supplies empty versions of the methods that concern a quorum.
	noGroup
	s *Shards
	// guard forbids holding shards while other members use only the quorum lease.
	guard *guard
	// state has the claims and tokens, for readers without Shards.mu. It is nil until begin.
	state atomic.Pointer[claims.State]
	// lapses is the value of Contact.Lapses, the number of gaps in the node's contact, under which the shards were taken.
	lapses atomic.Uint32
	// reviewer changes state. It is nil until begin has succeeded. Shards.mu protects it.
	reviewer *reviewer
	// overlaps detects that mutual exclusion has failed. Shards.mu protects it.
	overlaps overlaps
}

// start does nothing. The gossip lease begins with its first use, so a placement that only computes owners publishes no
// claims.
func (g *gossipLease) start() {}

func (g *gossipLease) begin() {
	s := g.s
	if g.state.Load() != nil || s.node.Observer() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if g.state.Load() != nil || s.isClosed {
		return
	}
	c := claims.New(s.config.Shards, s.handover != nil)
	// "Fence" is short for fencing token. clockFence derives the least allowed token from the wall clock.
	c.GreatestFence = clockFence(s.node.Now())
	g.state.Store(c)
	g.reviewer = &reviewer{
		State:     c,
		promises:  newPromises(s.config.Shards),
		others:    newClaimCounts(s.config.Shards),
		claimants: map[string]bool{},
	}
	// The entry has its full size from now on. If it fits the budget for member state here, it always will.
	if err := s.publish(); err != nil {
		g.reviewer = nil
		s.warn("this member holds no shards, because it cannot publish its claims", "error", err)
		return
	}
	// Let other members ask when this member has held shards, to detect two leaseholders (gossip_overlap.go).
	g.handleSpans()
	s.review()
	g.watchContact()
	g.warnOfBestEffort()
}

// bestEffortWarning is registered with a node by the first placement that relies on the gossip lease alone.
type bestEffortWarning struct{ once sync.Once }

// warnOfBestEffort logs one line for each node. It raises no finding, which would fail "hearsay doctor" in a healthy cluster.
func (g *gossipLease) warnOfBestEffort() {
	s := g.s
	if s.host == nodeapi.NoHost || s.config.stage() != StageGossip {
		return
	}
	nodeapi.Register(s.host, new(bestEffortWarning)).once.Do(func() {
		s.warn("shards are held with the gossip lease, which is best effort: some faults leave a shard with two leaseholders or none",
			"placement", s.config.Name,
			"remedy", "set placement.Config.Quorum to the result of quorum.Start, or give agents -expect and -data-dir; "+
				"in a running cluster, follow docs/operate/switch-to-quorum.md")
	})
}

func (g *gossipLease) fence(shard int) uint64 {
	c := g.state.Load()
	if c == nil {
		g.begin()
		return 0
	}
	if fence := c.Token(shard); fence != 0 && g.isUnbroken() {
		return fence
	}
	return 0
}

func (g *gossipLease) takenFence(shard int) (fence uint64, isValid bool) {
	c := g.state.Load()
	if c == nil {
		return 0, false
	}
	// A review clears the tokens before it raises lapses. Reading in the opposite order never pairs an old token with a
	// new count.
	lapses := g.lapses.Load()
	fence = c.Token(shard)
	if fence == 0 {
		return 0, false
	}
	contact := g.s.node.Contact()
	if contact.Lapses != lapses {
		return 0, false
	}
	return fence, g.allowsHolding(contact)
}

// isUnbroken reports whether the node is in contact, and its contact has had no gap since it took its shards.
func (g *gossipLease) isUnbroken() bool {
	contact := g.s.node.Contact()
	return g.allowsHolding(contact) && contact.Lapses == g.lapses.Load()
}

func (g *gossipLease) isInContact() bool { return g.allowsHolding(g.s.node.Contact()) }

// allowsHolding reports whether c is good enough to hold shards. That takes a majority of the cluster or, if the
// configuration waives mutual exclusion, a majority of the live members.
func (g *gossipLease) allowsHolding(c hearsay.Contact) bool {
	if c.Majority {
		return true
	}
	isMajorityWaived := g.s.config.HoldWithoutMajority || g.hasTimedOut(c)
	return c.Live && isMajorityWaived
}

// hasTimedOut reports whether the wait for a majority has exceeded Config.MajorityTimeout.
func (g *gossipLease) hasTimedOut(c hearsay.Contact) bool {
	timeout := g.s.config.MajorityTimeout
	return timeout > 0 && c.MissingFor >= timeout
}

func (g *gossipLease) hasMajority() bool { return g.s.node.Contact().Majority }

func (g *gossipLease) problem() string {
	switch contact := g.s.node.Contact(); {
	case g.allowsHolding(contact):
		return ""
	case contact.Problem != "":
		return contact.Problem
	}
	return g.s.self + ": has no contact with a majority at the moment: it has just started, or members do not answer; " +
		"if this persists, run on that node: hearsay doctor"
}

func (g *gossipLease) allowsChangeOfCopies() bool { return false }

func (g *gossipLease) findings() leaseFindings { return leaseFindings{twoHolders: g.overlaps.found} }

func (g *gossipLease) followMembers(inputChanges) (hasContactChanged bool) {
	before := g.wasInContact()
	g.s.review()
	return g.wasInContact() != before
}

// wasInContact reports whether the latest review found the node in contact.
func (g *gossipLease) wasInContact() bool { return g.reviewer != nil && g.reviewer.wasInContact }

func (g *gossipLease) release(shard int, to string) uint64 {
	r := g.reviewer
	if r == nil || !g.isUnbroken() {
		return 0
	}
	fence, hasChanged := r.Release(shard, to)
	if hasChanged {
		g.s.reviewReleases()
	}
	return fence
}

func (g *gossipLease) take(shard int, fence uint64) {
	if r := g.reviewer; r != nil {
		r.NoteRelease(shard, fence)
		g.s.review()
	}
}

func (g *gossipLease) promise(shard int) (fence uint64, d time.Duration) {
	r := g.reviewer
	contact := g.s.node.Contact()
	fence = r.Token(shard)
	// Contact.Assured is for how long no other member takes over. After a gap in the contact, the token may be outdated.
	isAssured := contact.Assured != 0 && contact.Lapses == g.lapses.Load()
	if fence == 0 || r.promises.haveEnded || !isAssured {
		return 0, 0
	}
	r.promises.add(shard, contact.Assured)
	return fence, contact.Assured
}

func (g *gossipLease) endPromises() time.Duration {
	if r := g.reviewer; r != nil {
		return r.promises.end()
	}
	return 0
}

func (g *gossipLease) heldCount() int {
	if r := g.reviewer; r != nil && r.wasInContact {
		return r.Held.Count()
	}
	return 0
}

func (g *gossipLease) describe(p *hearsayv1.PlacementSettings) {
	if r := g.reviewer; r != nil {
		p.Claims = r.Claimed.Encode(g.s.config.Shards)
		p.Fence = r.GreatestFence
	}
}

// noGroup is the groupLink of a member without a quorum. It has nothing to give up in resign and close: claims end with
// the announcement of the leave, or with the removal of the published entry.
type noGroup struct{}

func (noGroup) lockSet() locks.Set                      { return nil }
func (noGroup) isGroupWorking() bool                    { return false }
func (noGroup) lineageOf(string, uint64) uint64         { return 0 }
func (noGroup) appendLineageSource(sources []any) []any { return sources }
func (noGroup) lacksSession() bool                      { return false }
func (noGroup) explainNoOwner(*hearsay.Finding)         {}
func (noGroup) setWithdrawn(bool)                       {}
func (noGroup) resign()                                 {}
func (noGroup) close()                                  {}
