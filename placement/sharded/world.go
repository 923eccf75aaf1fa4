package sharded

import (
	"bytes"
	"slices"
	"strings"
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
	now    time.Time
	self   string
	timing timing
	view   *hearsay.View
	table  *placement.Table
	// others has the other live members of the placement, sorted by ID. Of these, and of those in the last world, changed has
	// the IDs of all that may differ. Worlds share the members that do not.
	others  []*member
	changed []string
	// claims has the shards that the others claim, and copies those of which they have one.
	claims, copies shardSet
	// greatestFence is the greatest token that any member knows, and ownFence that of this one.
	greatestFence, ownFence uint64
	isInContact             bool
	lapses                  uint32
	// isReturning: this member delays its return.
	isReturning bool
	// loading and silent have the members that starters awaits.
	loading, silent []string
}

// member is another member of the placement.
type member struct {
	inside.Member
	// annex is nil for a released member, which speaks version 1.
	annex *shardedv1.Annex
	// copies has the shards of which it has a copy, and claims those that it claims. Both are empty if it has another number
	// of shards.
	copies, claims shardSet
	process        *process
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

// newWorld returns the world that follows the last one, which may be nil.
func (s *Service) newWorld(last *world) *world {
	w := &world{self: s.node.ID(), timing: s.timing, claims: newShardSet(len(s.all)), copies: newShardSet(len(s.all))}
	if last != nil {
		*w = *last
	}
	w.now, w.changed = s.node.Now(), nil
	if !s.node.Observer() { // first, so that the view has what the node has learned by then
		w.lapses, w.isInContact = s.node.Contact().Lapses, s.inside.InContact()
	}
	w.table, w.view = s.shards.Table(), s.node.View()
	hasNewSets, ownFence := false, w.ownFence
	for _, id := range s.inside.Changed(w.view) {
		stage := s.inside.Stage(w.view, id) // first, so that a member that opens meanwhile is not overlooked
		published, isOpen := s.inside.Member(w.view, id)
		if id == w.self {
			w.ownFence = published.Fence
			continue
		}
		s.starters.note(id, stage, w)
		before := last.member(id)
		var m *member
		if isOpen {
			m = newMember(published, before, len(s.all))
		} else if before == nil {
			continue
		}
		w.setMember(id, m)
		hasNewSets = hasNewSets || m == nil || before == nil || !bytes.Equal(m.claims, before.claims) || !bytes.Equal(m.copies, before.copies)
	}
	self, _ := w.view.Get(w.self)
	w.isReturning = self.Returning
	w.loading, w.silent = s.starters.awaited(w, s.disk != nil && !s.absences.isEstablished())
	if hasNewSets {
		w.uniteSets(len(s.all))
	}
	if len(w.changed) > 0 || w.ownFence != ownFence {
		w.findGreatestFence()
	}
	return w
}

// setMember replaces another member of a new world, or removes it if m is nil.
func (w *world) setMember(id string, m *member) {
	if len(w.changed) == 0 {
		w.others = slices.Clone(w.others)
	}
	w.changed = append(w.changed, id)
	switch at, isListed := w.find(id); {
	case m == nil:
		w.others = slices.Delete(w.others, at, at+1)
	case isListed:
		w.others[at] = m
	default:
		w.others = slices.Insert(w.others, at, m)
	}
}

func (w *world) uniteSets(shards int) {
	w.claims, w.copies = newShardSet(shards), newShardSet(shards)
	for _, m := range w.others {
		w.claims.union(m.claims)
		w.copies.union(m.copies)
	}
}

func (w *world) findGreatestFence() {
	w.greatestFence = 0
	note := func(fence uint64) {
		if fence < maxVersion {
			w.greatestFence = max(w.greatestFence, fence)
		}
	}
	note(w.ownFence)
	for _, m := range w.others {
		note(m.Fence)
	}
}

// newMember returns a member. last is the same one in the last world, or nil.
func newMember(published inside.Member, last *member, shards int) *member {
	m := &member{Member: published, copies: published.Ready, claims: published.Claims}
	switch {
	case len(m.Annex) == 0:
	case last != nil && bytes.Equal(last.Annex, m.Annex):
		m.annex, m.copies = last.annex, last.annex.Copies
	default:
		m.annex = &shardedv1.Annex{}
		_ = m.annex.Unmarshal(m.Annex) // then it is empty, and the member can prove nothing
		m.copies = m.annex.Copies
	}
	if m.Shards != shards { // it means other shards
		m.copies, m.claims = nil, nil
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
	if at, ok := w.find(id); ok {
		return w.others[at]
	}
	return nil
}

// find returns the index of a member in others, or the one at which it belongs.
func (w *world) find(id string) (int, bool) {
	return slices.BinarySearchFunc(w.others, id, func(m *member, id string) int { return strings.Compare(m.ID, id) })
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
	all.union(w.copies)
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
