package placement

import (
	"bytes"
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// reviewer drives a custody: it has the timers and waits, which custody.go explains. Shards.mu protects it.
type reviewer struct {
	*custody
	// view is the view of the latest review in contact.
	view *hearsay.View
	// others has the claims of the other members in the latest review.
	others *claimCounts
	// claimants has the other members that have published claims, until a review in contact finds them gone.
	claimants map[string]bool
	// openWaits counts the waits that run after the start, a death or a replacement. During them, members that this node does
	// not reach may still hold shards.
	openWaits int
	// wasInContact: the node had contact in the latest review.
	wasInContact bool
	// isConfirming: this node waits until all members know its claims.
	isConfirming bool
}

const (
	// watchInterval is the time between two looks at the contact of the node.
	watchInterval = 250 * time.Millisecond
	// takeLimit is the time after Release within which the successor must call Take.
	takeLimit = time.Second
	// releaseDelay is the time from a call of Release to the review that publishes it.
	releaseDelay = time.Millisecond
)

// reviewClaims updates the claims of this member, and takes the shards that the rules in custody.go allow. The caller
// holds mu.
func (s *Shards) reviewClaims() {
	r := s.reviewer
	if r == nil {
		return
	}
	contact, view, now := s.node.Contact(), s.node.View(), s.node.Now()
	isInContact := s.isInContact(contact)
	if isInContact && !r.wasInContact && !s.config.HoldWithoutMajority && !contact.Majority {
		s.warn("MajorityTimeout has expired, so this member holds shards without a majority; if the missing members are running, shards have two leaseholders",
			"placement", s.config.Name)
	}
	r.reviews++
	r.hasHeldChanged, r.wasInContact = false, isInContact
	review := r.reviews
	if isInContact {
		if wait := r.waitAfter(contact, view); wait > 0 {
			r.openWaits++
			s.reviewAfter(wait, func() { r.openWaits-- })
		}
		r.view = view
	}
	others := s.othersClaims(view)
	if isInContact && contact.Lapses != r.lapses.Load() { // only now does the node know the tokens that it has missed
		r.restart(now)
		r.lapses.Store(contact.Lapses)
		s.isUnpublished = true
	}
	r.setTable(s.Table(), s.self)
	hasChanged := r.giveUp(others)
	if r.promises.noteEnded(r.held, review) {
		s.reviewAfter(r.promises.lifetime, func() { r.promises.expire(review) })
	}
	if isInContact {
		hasChanged = r.claimFree(others, now) || hasChanged
	}
	if (hasChanged || s.isUnpublished) && s.publish() != nil {
		return // the node has ended
	}
	if isInContact {
		published := r.greatestFence
		r.take(others, r.openWaits == 0, now)
		if r.greatestFence != published && s.publish() != nil {
			return
		}
	}
	if r.needsExpiry {
		r.needsExpiry = false
		s.reviewAfter(contact.Lag, func() { r.expire(review) })
		s.node.After(takeLimit+contact.Lag*5/4, func() { // a quarter more, because clocks drift
			s.mu.Lock()
			defer s.mu.Unlock()
			r.allowOffers(review)
		})
	}
	if isInContact && !r.isConfirming && r.hasUnconfirmed() {
		s.confirm(contact.Lag)
	}
	if r.hasHeldChanged {
		s.replace(s.Table()) // wakes loops over Tables
	}
	s.report()
}

// watchContact begins a review when the node has contact again. No event reports that: after a short pause,
// the view is the same.
func (s *Shards) watchContact() {
	s.node.After(watchInterval, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.isClosed {
			return
		}
		r, contact := s.reviewer, s.node.Contact()
		if s.isInContact(contact) != r.wasInContact || r.wasInContact && contact.Lapses != r.lapses.Load() {
			s.review()
			s.wake()
		}
		s.noteTerm()
		s.watchContact()
	})
}

// confirm waits until all members know the present claims, for up to a time.
func (s *Shards) confirm(limit time.Duration) {
	r := s.reviewer
	r.isConfirming = true
	review := r.reviews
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
			r.confirmUpTo(review)
			s.review()
		}
	})
}

// waitAfter returns for how long members that this node does not reach may hold shards: those that have died or
// were replaced since the latest review and, at the start, those that this node does not know yet.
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
		isNew := m.Status.IsGone() && (before.Status != m.Status || before.Generation != m.Generation || before.Incarnation != m.Incarnation)
		// A removed member has left, or it was removed while it was running.
		if isNew && (m.Status == hearsay.StatusDead || before.Status == hearsay.StatusUp || before.Status == hearsay.StatusSuspect) {
			wait = max(wait, contact.DeathLag)
		}
	}
	return wait
}

// isReplaced reports whether a new process has taken the ID of one that may still run.
func isReplaced(before, now hearsay.Member) bool {
	return before.Status.Live() && before.Status != hearsay.StatusLeaving && now.Generation > before.Generation
}

// othersClaims returns the shards that other members claim, and notes their fencing tokens. The result is valid until the
// next call. A member with other settings may mean other shards by the same numbers, so each of its claims counts for all
// shards. A rival, which publishes no claims, may hold any shard too.
func (s *Shards) othersClaims(view *hearsay.View) bitset {
	r := s.reviewer
	for _, id := range r.others.cursor.advance(s, view) {
		m, _ := view.Get(id)
		p := s.entryOf(m)
		if id == s.self || p == nil {
			r.others.set(id, nil)
			continue
		}
		if p.Fence < maxFence {
			r.greatestFence, r.othersFence = max(r.greatestFence, p.Fence), max(r.othersFence, p.Fence)
		}
		claims := p.Claims
		if len(claims) > 0 && r.others.byMember[id] == nil {
			r.claimants[id] = true
			s.compareTerms(id)
		}
		if (p.Rule != s.own.rule || p.Shards != s.own.shards) && !ReadySet(claims).isEmpty() {
			claims = bytes.Repeat([]byte{0xff}, readySize(s.config.Shards))
		}
		r.others.set(id, claims)
	}
	if s.guard.isBarred() {
		return fullBitset(s.config.Shards)
	}
	return r.others.all
}
