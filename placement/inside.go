package placement

import (
	"bytes"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// privatePart is the part of Shards that inside.Attach uses.
type privatePart = private.Part[inside.Attacher]

// attach is an inside.Attacher.
func (s *Shards) attach(wake func()) inside.Shards {
	s.lease.begin()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wake, s.isSharded = wake, true
	if s.reviewer != nil {
		s.reviewer.keepsUntilRelease = true
	}
	return opened{s, new(entryCursor)}
}

// opened implements inside.Shards.
type opened struct {
	s      *Shards
	cursor *entryCursor
}

// Lease implements inside.Shards.
func (o opened) Lease(shard int) (fence uint64, isValid bool) {
	if o.s.quorum != nil && !o.IsClosed() {
		fence = o.s.lease.fence(shard)
		return fence, fence != 0
	}
	c := o.s.custody.Load()
	if c == nil || o.IsClosed() {
		return 0, false
	}
	lapses := c.lapses.Load() // first, because a review clears the tokens before it raises this
	fence = c.taken[shard].Load()
	if fence == 0 {
		return 0, false
	}
	contact := o.s.node.Contact()
	if contact.Lapses != lapses {
		return 0, false
	}
	return fence, o.s.isInContact(contact)
}

// InContact implements inside.Shards.
func (o opened) InContact() bool {
	if o.s.config.stage() == StageQuorum {
		return o.s.quorum.hasMajority()
	}
	return o.s.isInContact(o.s.node.Contact())
}

// Locks implements inside.Shards.
func (o opened) Locks() locks.Set {
	if o.s.quorum == nil {
		return nil
	}
	return o.s.quorum.locks
}

// Withdraw implements inside.Shards.
func (o opened) Withdraw(isWithdrawn bool) {
	s := o.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.quorum; q != nil && q.session.isWithdrawn != isWithdrawn {
		q.session.isWithdrawn = isWithdrawn
		s.review()
	}
}

// HasEntered implements inside.Shards.
func (o opened) HasEntered() bool { return o.s.hasEntered.Load() }

// IsEntering implements inside.Shards.
func (o opened) IsEntering() bool { return o.s.isEntering() }

// RunsOn implements inside.Shards.
func (o opened) RunsOn(m hearsay.Member) bool { return o.s.runsOn(m) }

// Copies implements inside.Shards.
func (o opened) Copies() int { return o.s.Table().copies }

// Explain implements inside.Shards.
func (o opened) Explain() string { return o.s.explain() }

// IsClosed implements inside.Shards.
func (o opened) IsClosed() bool { return o.s.current.Load().isLast }

// Changed implements inside.Shards.
func (o opened) Changed(view *hearsay.View) []string { return o.cursor.advance(o.s, view) }

// Member implements inside.Shards.
func (o opened) Member(view *hearsay.View, id string) (inside.Member, bool) {
	m, _ := view.Get(id)
	p := o.s.entryOf(m)
	if p == nil {
		return inside.Member{}, false
	}
	return inside.Member{Member: m, Shards: int(p.Shards), Copies: int(p.Copies), Ready: p.Ready, Claims: p.Claims, Fence: p.Fence, Advert: p.Annex}, true
}

// Stage implements inside.Shards.
func (o opened) Stage(view *hearsay.View, id string) inside.Stage {
	m, _ := view.Get(id)
	if !m.Status.Live() {
		return inside.Gone
	}
	if o.s.isOfOtherGroup(m) {
		return inside.Unrelated
	}
	switch state, name := o.s.stateOf(m), o.s.config.Name; {
	case state == nil:
	case state.Placements[name] != nil:
		return inside.Open
	case state.Placements[inside.LoadingName(name)] != nil:
		return inside.Loading
	}
	return inside.Silent
}

// AdvertOfReturning implements inside.Shards.
func (o opened) AdvertOfReturning(id string) []byte {
	if m, _ := o.s.node.View().Get(id); !m.Returning {
		return nil
	}
	state, isKnown := o.s.replica.Of(id)
	if !isKnown || state.Placements[o.s.config.Name] == nil {
		return nil
	}
	return state.Placements[o.s.config.Name].Annex
}

// Publish implements inside.Shards.
func (o opened) Publish(advert []byte, ready, unready []int) {
	s := o.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed || s.node.Observer() {
		return
	}
	s.isUnpublished = s.isUnpublished || !bytes.Equal(s.advert, advert)
	s.advert = advert
	s.setUnready(unready)
	s.setReady(ready)
	if s.isUnpublished {
		s.publishReady()
	}
}
