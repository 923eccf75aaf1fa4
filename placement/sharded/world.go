package sharded

import (
	"bytes"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// shardSet is a set of shards in the form of placement.ReadySet.
type shardSet []byte

func newShardSet(shards int) shardSet { return make(shardSet, (shards+7)/8) }

func (s shardSet) has(shard int) bool { return shard/8 < len(s) && s[shard/8]>>(shard%8)&1 == 1 }

func (s shardSet) add(shard int) { s[shard/8] |= 1 << (shard % 8) }

func (s shardSet) isEmpty() bool { return !slices.ContainsFunc(s, func(b byte) bool { return b != 0 }) }

// union adds the shards of another set, as far as they fit.
func (s shardSet) union(other []byte) {
	for i := range min(len(s), len(other)) {
		s[i] |= other[i]
	}
}

// world is the cluster at one time. It is immutable.
type world struct {
	now   time.Time
	self  string
	view  *hearsay.View
	table *placement.Table
	// others has the other live members of the placement, sorted by ID.
	others []*member
	byID   map[string]*member
	// claims has the shards that they claim, and greatestFence is the greatest token that any member knows.
	claims        shardSet
	greatestFence uint64
	isInContact   bool
	lapses        uint32
}

// member is another member of the placement.
type member struct {
	inside.Member
	// annex is nil for a released member, which speaks version 1.
	annex *shardedv1.Annex
	// copies has the shards of which it has a copy.
	copies  shardSet
	process *process
}

// process has what this member has learned about one run of another member's service. Each run has one.
type process struct {
	// keys is nil before the first use.
	keys atomic.Pointer[pairKeys]
	// clockOffset is its clock minus that of this member, in microseconds.
	clockOffset atomic.Int64
}

func (m *member) isReleased() bool { return m.annex == nil }

// store identifies the data of the member.
func (m *member) store() uint64 {
	if m.isReleased() {
		return uint64(m.Generation)
	}
	return m.annex.Store
}

func (s *Service) newWorld() *world {
	w := &world{now: s.node.Now(), self: s.node.ID(), byID: map[string]*member{}, claims: newShardSet(len(s.all))}
	if !s.node.Observer() { // first, so that the view has what the node has learned by then
		w.lapses, w.isInContact = s.node.Contact().Lapses, s.inside.InContact()
	}
	w.table, w.view = s.shards.Table(), s.node.View()
	last := s.world.Load()
	for _, published := range s.inside.Members(w.view) {
		if published.Fence < maxVersion {
			w.greatestFence = max(w.greatestFence, published.Fence)
		}
		if published.ID == w.self {
			continue
		}
		m := newMember(published, last.member(published.ID))
		if m.Shards == len(s.all) {
			w.claims.union(m.Claims)
		} else {
			m.copies = nil // it means other shards
		}
		w.others, w.byID[m.ID] = append(w.others, m), m
	}
	return w
}

// newMember returns a member. last is the same one in the last world, or nil.
func newMember(published inside.Member, last *member) *member {
	m := &member{Member: published, copies: published.Ready}
	switch {
	case len(m.Annex) == 0:
	case last != nil && bytes.Equal(last.Annex, m.Annex):
		m.annex, m.copies = last.annex, last.annex.Copies
	default:
		m.annex = &shardedv1.Annex{}
		_ = m.annex.Unmarshal(m.Annex) // then it is empty, and the member can prove nothing
		m.copies = m.annex.Copies
	}
	if last != nil && last.Generation == m.Generation && last.isReleased() == m.isReleased() &&
		(m.isReleased() || bytes.Equal(last.annex.PublicKey, m.annex.PublicKey)) {
		m.process = last.process
	} else {
		m.process = &process{}
	}
	return m
}

// member returns another member of the placement, or nil. The world may be nil.
func (w *world) member(id string) *member {
	if w == nil {
		return nil
	}
	return w.byID[id]
}

// first returns the first owner of a shard, or "".
func (w *world) first(shard int) string {
	if owners := w.table.OwnersOf(shard); len(owners) > 0 {
		return owners[0]
	}
	return ""
}

func (w *world) isOwner(shard int, id string) bool {
	return slices.Contains(w.table.OwnersOf(shard), id)
}

// hasAllShards reports whether each shard has a copy somewhere.
func (w *world) hasAllShards(own shardSet) bool {
	all := slices.Clone(own)
	for _, m := range w.others {
		all.union(m.copies)
	}
	for shard := range w.table.Shards() {
		if !all.has(shard) {
			return false
		}
	}
	return true
}

// isEstablished reports whether another member knows that all shards have been in use.
func (w *world) isEstablished() bool {
	return slices.ContainsFunc(w.others, func(m *member) bool { return !m.isReleased() && m.annex.IsEstablished })
}
