package placement

import (
	"bytes"
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement/internal/claims"
	"github.com/hearsay-gossip/hearsay/placement/internal/shardset"
)

// This file runs the reviews of the gossip lease: the passes that feed the view and the node's contact to package claims,
// publish the result, and start the timers that the rules need. Rule numbers refer to the comment of claims.State.
// Contact.Lag is the time within which published state reaches every member that is in contact.

// reviewer is what the gossip lease remembers from one review to the next. Shards.mu protects it.
type reviewer struct {
	*claims.State
	// table is the table from which State.Owned was computed.
	table *Table
	// promises has the shards that stay claimed because of Shards.Promise.
	promises promises
	// view is the view of the latest review in which the node was in contact, or nil before the first such review.
	view *hearsay.View
	// others has the claims of the other members in the latest review.
	others *claimCounts
	// claimants has the other members that have published claims, until a review in contact finds them gone.
	claimants map[string]bool
	// openWaits counts the waits that run after the start, a death or a replacement. During them, members that this node does
	// not reach may still hold shards.
	openWaits int
	// wasInContact is true if the node was in contact in the latest review.
	wasInContact bool
	// isConfirming is true while the goroutine of gossipLease.confirm runs.
	isConfirming bool
}

const (
	// watchInterval is the time between two checks of the node's contact.
	watchInterval = 250 * time.Millisecond
	// takeLimit is the time after Release within which the successor must call Take.
	takeLimit = time.Second
)

// review updates the claims of this member, and takes the shards that the rules allow. Without contact, it only gives up
// shards.
func (g *gossipLease) review() {
	s, r := g.s, g.reviewer
	if r == nil {
		return
	}
	contact := s.node.Contact()
	view := s.node.View()
	// "Fence" is short for fencing token. New tokens must not be below the wall clock.
	leastFence := clockFence(s.node.Now())
	review := r.BeginReview()
	isInContact := g.noteContact(contact, view)
	others := g.othersClaims(view)
	// Contact.Lapses counts the gaps in the node's contact, and g.lapses is the count under which the shards were taken.
	// Rule 5. The restart waits for contact, because only then does the node know the tokens that it has missed.
	if isInContact && contact.Lapses != g.lapses.Load() {
		r.Restart(leastFence)
		g.lapses.Store(contact.Lapses)
		s.isUnpublished = true
	}
	g.giveUp(others)
	if isInContact {
		if r.ClaimFree(others, leastFence) {
			s.isUnpublished = true
		}
	}
	// Rule 1: claims are published before their shards are taken.
	if err := s.publishIfChanged(); err != nil {
		return // the node has ended
	}
	if isInContact {
		published := r.GreatestFence
		r.Take(others, r.openWaits == 0, leastFence)
		if r.GreatestFence != published {
			s.isUnpublished = true
		}
	}
	if err := s.publishIfChanged(); err != nil {
		return
	}
	g.scheduleExpiry(review, contact.Lag)
	if isInContact && !r.isConfirming && r.HasUnconfirmed() {
		g.confirm(contact.Lag)
	}
	if r.HasHeldChanged {
		s.replace(s.Table()) // wakes loops over Tables
	}
	s.report()
}

// noteContact records and reports whether the node is in contact. If so, it starts the wait that rule 4 demands for view.
func (g *gossipLease) noteContact(contact hearsay.Contact, view *hearsay.View) (isInContact bool) {
	s, r := g.s, g.reviewer
	if !g.allowsHolding(contact) {
		r.wasInContact = false
		return false
	}
	isByTimeout := !contact.Majority && !s.config.HoldWithoutMajority
	if isByTimeout && !r.wasInContact {
		s.warn("MajorityTimeout has expired, so this member holds shards without a majority; "+
			"if the missing members are running, shards have two leaseholders", "placement", s.config.Name)
	}
	r.wasInContact = true
	wait := r.waitAfter(contact, view)
	if wait > 0 {
		r.openWaits++
		s.reviewAfter(wait, func() { r.openWaits-- })
	}
	r.view = view
	return true
}

// giveUp stops holding the shards that the current table has moved away, or that other members claim.
func (g *gossipLease) giveUp(others shardset.Set) {
	s, r := g.s, g.reviewer
	if t := s.Table(); t != r.table {
		r.table = t
		t.firstOwnedBy(s.self, r.Owned)
	}
	// Package sharded keeps a shard that has moved until it has finished the shard's requests and calls Release.
	r.KeepsUntilRelease = s.isSharded
	if r.GiveUp(others, r.promises.shards) {
		s.isUnpublished = true
	}
	s.expirePromises(&r.promises, r.Held, r.Reviews)
}

// scheduleExpiry starts the timers for the claims and handovers that began in review, if there are any.
func (g *gossipLease) scheduleExpiry(review int, lag time.Duration) {
	s, r := g.s, g.reviewer
	if !r.NeedsExpiry {
		return
	}
	r.NeedsExpiry = false
	s.reviewAfter(lag, func() { r.Expire(review) })
	offerLifetime := takeLimit + lag*5/4 // a quarter more, because clocks drift
	s.node.After(offerLifetime, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		r.AllowOffers(review)
	})
}

// watchContact polls the node's contact until the placement closes, and runs a review when the contact has ended, begun
// or had a gap. No event reports these changes: after a short pause of the process, the view is the same.
func (g *gossipLease) watchContact() {
	s := g.s
	s.node.After(watchInterval, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.isClosed {
			return
		}
		r := g.reviewer
		contact := s.node.Contact()
		hasHadGap := r.wasInContact && contact.Lapses != g.lapses.Load()
		if g.allowsHolding(contact) != r.wasInContact || hasHadGap {
			s.review()
			s.wake()
		}
		g.sampleHold()
		g.watchContact()
	})
}

// confirm waits in the background until all members have acknowledged the present claims, and then confirms them (rule
// 2). It gives up after limit, when the claims are confirmed by their age.
func (g *gossipLease) confirm(limit time.Duration) {
	s := g.s
	r := g.reviewer
	r.isConfirming = true
	review := r.Reviews
	ctx, cancel := context.WithCancel(context.Background())
	stop := s.node.After(limit, cancel)
	s.node.Go(func() {
		_, err := s.node.WaitConverged(ctx)
		stop()
		cancel()
		s.mu.Lock()
		defer s.mu.Unlock()
		r.isConfirming = false
		if err == nil {
			r.ConfirmUpTo(review)
			s.review()
		}
	})
}

// waitAfter returns the wait of rule 4: for how long members that this node does not reach may still hold shards. These
// are the members that have died or were replaced since r.view or, at the start, the members that this node does not know
// yet. It also removes gone members from r.claimants.
func (r *reviewer) waitAfter(contact hearsay.Contact, view *hearsay.View) time.Duration {
	if r.view == nil {
		return max(contact.Lag, contact.DeathLag)
	}
	wait := time.Duration(0)
	for before, m := range view.Changes(r.view) {
		if r.claimants[before.ID] && isReplaced(before, m) {
			wait = max(wait, contact.Lag)
		}
		if !m.Status.Live() {
			delete(r.claimants, before.ID)
		}
		if hasJustFailed(before, m) {
			wait = max(wait, contact.DeathLag)
		}
	}
	return wait
}

// hasJustFailed reports whether a member has gone between two views without announcing its leave, and so may still be
// running.
func hasJustFailed(before, now hearsay.Member) bool {
	isUnchanged := before.Status == now.Status && before.Generation == now.Generation && before.Incarnation == now.Incarnation
	if !now.Status.IsGone() || isUnchanged {
		return false
	}
	wasRunning := before.Status == hearsay.StatusUp || before.Status == hearsay.StatusSuspect
	return now.Status == hearsay.StatusDead || wasRunning
}

// isReplaced reports whether a new process has taken the ID of one that may still run.
func isReplaced(before, now hearsay.Member) bool {
	return before.Status.Live() && before.Status != hearsay.StatusLeaving && now.Generation > before.Generation
}

// othersClaims returns the shards that other members claim, and notes their fencing tokens. The result is valid until the
// next call.
//
// Two kinds of member count as claiming all shards. A member with other settings may mean other keys by the shard numbers
// that it claims. A member that uses only the quorum lease (see switch_guard.go) holds shards without any claim.
func (g *gossipLease) othersClaims(view *hearsay.View) shardset.Set {
	s := g.s
	r := g.reviewer
	for _, id := range r.others.cursor.advance(s, view) {
		m, _ := view.Get(id)
		p := s.entryOf(m)
		if id == s.self || p == nil {
			r.others.set(id, nil)
			continue
		}
		// Tokens from maxFence on are invalid, and must not raise this member's tokens.
		if p.Fence < maxFence {
			r.NoteFence(p.Fence)
		}
		claimed := p.Claims
		if len(claimed) > 0 && r.others.byMember[id] == nil {
			r.claimants[id] = true
			g.compareSpans(id)
		}
		hasOtherShards := p.Rule != s.own.rule || p.Shards != s.own.shards
		if hasOtherShards && !ReadySet(claimed).isEmpty() {
			claimed = bytes.Repeat([]byte{0xff}, readySize(s.config.Shards))
		}
		r.others.set(id, claimed)
	}
	if g.guard.isBarred() {
		return shardset.Full(s.config.Shards)
	}
	return r.others.all
}

// claimCounts is the union of the other members' claims. It counts the claims for each shard, so that a change of one
// member can be applied without reading the others.
type claimCounts struct {
	// cursor tells which members have changed since the last review.
	cursor entryCursor
	// byMember has the claims of each member that has any, in the form of a ReadySet.
	byMember map[string][]byte
	// counts has the number of members that claim each shard.
	counts []int32
	// all has the shards whose count is not 0.
	all shardset.Set
}

func newClaimCounts(shards int) *claimCounts {
	all := shardset.New(shards)
	return &claimCounts{byMember: map[string][]byte{}, counts: make([]int32, 64*len(all)), all: all}
}

// set replaces the claims of a member. It keeps the slice.
func (c *claimCounts) set(id string, claims []byte) {
	before := c.byMember[id]
	if len(claims) == 0 && len(before) == 0 {
		return
	}
	c.byMember[id] = claims
	if len(claims) == 0 {
		delete(c.byMember, id)
	}
	for at := range c.all {
		was := shardset.EncodedWord(before, at)
		is := shardset.EncodedWord(claims, at)
		for shard := range shardset.InWord(at, is&^was) {
			c.counts[shard]++
			c.all.Add(shard)
		}
		for shard := range shardset.InWord(at, was&^is) {
			c.counts[shard]--
			if c.counts[shard] == 0 {
				c.all.Remove(shard)
			}
		}
	}
}
