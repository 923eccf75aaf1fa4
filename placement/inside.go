package placement

import (
	"bytes"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

// Package sharded builds on a placement, and needs more of it than the public API offers. This file implements that
// private API. Package inside declares it, and documents each method.

// privatePart is embedded in Shards, so that inside.Attach can reach Shards.attach although that method is not exported.
type privatePart = private.Part[inside.Attacher]

// privateOptions is embedded in Config, where private.Set finds it.
type privateOptions = private.Part[inside.Options]

// attach puts the placement under the control of package sharded, and returns the private API. The placement calls wake
// whenever a result of that API may have changed.
func (s *Shards) attach(wake func()) inside.Shards {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wake = wake
	return shardedAPI{s, new(entryCursor)}
}

// shardedAPI implements inside.Shards.
type shardedAPI struct {
	s *Shards
	// cursor remembers which changes of members the method Changed has returned.
	cursor *entryCursor
}

// Lease implements inside.Shards.
func (a shardedAPI) Lease(shard int) (fence uint64) {
	if a.IsClosed() {
		return 0
	}
	return a.s.lease.fence(shard)
}

// IsTaken implements inside.Shards.
func (a shardedAPI) IsTaken(shard int) bool { return a.s.lease.taken[shard].Load() != 0 }

// WatchLeases implements inside.Shards.
func (a shardedAPI) WatchLeases(changed func(shard int)) {
	a.s.mu.Lock()
	defer a.s.mu.Unlock()
	a.s.lease.onChange = changed
}

// Release implements inside.Shards.
func (a shardedAPI) Release(shard int) {
	a.s.mu.Lock()
	defer a.s.mu.Unlock()
	a.s.lease.release(shard)
}

// InContact implements inside.Shards.
func (a shardedAPI) InContact() bool {
	return a.s.lease.isValid()
}

// IsBarred implements inside.Shards.
func (a shardedAPI) IsBarred() bool {
	a.s.mu.Lock()
	defer a.s.mu.Unlock()
	return a.s.lease.guard.isBarred()
}

// Locks implements inside.Shards.
func (a shardedAPI) Locks() locks.Set {
	return a.s.lease.locks
}

// Update implements inside.Shards.
func (a shardedAPI) Update() { a.s.update(always) }

// Withdraw implements inside.Shards.
func (a shardedAPI) Withdraw(isWithdrawn bool) {
	s := a.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lease.session.isWithdrawn != isWithdrawn {
		s.lease.session.isWithdrawn = isWithdrawn
		s.lease.review()
	}
}

// HasEntered implements inside.Shards.
func (a shardedAPI) HasEntered() bool { return a.s.hasEntered.Load() }

// IsEntering implements inside.Shards.
func (a shardedAPI) IsEntering() bool { return a.s.isEntering() }

// RunsOn implements inside.Shards.
func (a shardedAPI) RunsOn(m hearsay.Member) bool { return a.s.runsOn(m) }

// MayOwn implements inside.Shards.
func (a shardedAPI) MayOwn(m hearsay.Member) bool { return a.s.entryOf(m) != nil && a.s.isAccepted(m) }

// Copies implements inside.Shards.
func (a shardedAPI) Copies() int { return a.s.Table().copies }

// Explain implements inside.Shards.
func (a shardedAPI) Explain() string { return a.s.explain() }

// IsClosed implements inside.Shards.
func (a shardedAPI) IsClosed() bool { return a.s.current.Load().isLast }

// Changed implements inside.Shards.
func (a shardedAPI) Changed(view *hearsay.View) []string { return a.cursor.advance(a.s, view) }

// Member implements inside.Shards.
func (a shardedAPI) Member(view *hearsay.View, id string) (inside.Member, bool) {
	m, _ := view.Get(id)
	p := a.s.entryOf(m)
	if p == nil {
		return inside.Member{}, false
	}
	return inside.Member{
		Member:          m,
		Shards:          int(p.Shards),
		Copies:          int(p.Copies),
		Ready:           p.Ready,
		EncodedAdvert:   p.Annex,
		UsesGossipLease: usesGossipLease(p),
	}, true
}

// Stage implements inside.Shards.
func (a shardedAPI) Stage(view *hearsay.View, id string) inside.Stage {
	m, _ := view.Get(id)
	if !m.Status.Live() {
		return inside.Gone
	}
	if a.s.isOfOtherGroup(m) {
		return inside.Unrelated
	}
	switch state, name := a.s.stateOf(m), a.s.config.Name; {
	case state == nil: // the member has published no placement at all
	case state.Placements[name] != nil:
		return inside.Open
	case state.Placements[inside.LoadingName(name)] != nil:
		return inside.Loading
	}
	return inside.Silent
}

// AdvertOfReturning implements inside.Shards.
func (a shardedAPI) AdvertOfReturning(id string) []byte {
	if m, _ := a.s.node.View().Get(id); !m.Returning {
		return nil
	}
	state, isKnown := a.s.replica.Of(id)
	if !isKnown || state.Placements[a.s.config.Name] == nil {
		return nil
	}
	return state.Placements[a.s.config.Name].Annex
}

// Publish implements inside.Shards.
func (a shardedAPI) Publish(advert []byte, ready, unready []int) {
	s := a.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return
	}
	if !bytes.Equal(s.advert, advert) {
		s.isUnpublished = true
	}
	s.advert = advert
	s.setUnready(unready)
	s.setReady(ready)
	if s.isUnpublished {
		s.publishReady()
	}
}
