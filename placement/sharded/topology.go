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

// topology is the cluster at one time. It is immutable.
type topology struct {
	now    time.Time
	self   string
	timing timing
	view   *hearsay.View
	table  *placement.Table
	// others has the other live members of the placement, sorted by ID. Of these, and of those in the last topology, changed has
	// the IDs of all that may differ. Topologies share the members that do not.
	others  []*member
	changed []string
	// claims has the shards that the others claim, and copies those of which they have one.
	claims, copies shardSet
	// greatestFence is the greatest token that any member knows, and ownFence that of this one.
	greatestFence, ownFence uint64
	isInContact             bool
	lapses                  uint32
	// With a quorum, eligible has the members that may own shards, and restartUntil is the end of awaitsRestart.
	eligible     map[string]bool
	restartUntil time.Time
	// leasedAt is when this member was last in contact with its quorum.
	leasedAt time.Time
	// discarded is the last token under which holders have kept data that a clean stop has discarded.
	discarded uint64
	// lastShutdown is the last token from before a clean stop of the quorum. isShutdownOver says that its voters are back.
	lastShutdown   uint64
	isShutdownOver bool
	// isStoreUsable: this member can be in in-sync sets. hasOwnPast is its advert's HasPast.
	isStoreUsable, hasOwnPast bool
	// isReturning: this member delays its return.
	isReturning bool
	// awakeSince is when the last pause of this process has ended.
	awakeSince time.Time
	// loading and silent have the members that starters awaits.
	loading, silent []string
}

// advert is what a member publishes with its placement.
type advert = shardedv1.Annex

// member is another member of the placement.
type member struct {
	inside.Member
	// advert is empty if the member speaks version 1.
	advert *advert
	// copies has the shards of which it has a copy, and claims those that it claims. Both are empty if it has another number
	// of shards.
	copies, claims shardSet
	process        *process
	// typeConflict says how the type of its values conflicts with this member's, or is empty. Its copies then do not count.
	typeConflict string
}

// process has what this member has learned about one run of another member's service. Each run has one.
type process struct {
	// keys is nil before the first use.
	keys atomic.Pointer[pairKeys]
	// clockOffset is its clock minus that of this member, in microseconds.
	clockOffset atomic.Int64
	bundler     bundler
}

func (m *member) isV1() bool { return len(m.Advert) == 0 }

// store identifies the data of the member.
func (m *member) store() uint64 {
	if m.isV1() {
		return uint64(m.Generation)
	}
	return m.advert.Store
}

// newTopology returns the topology that follows the last one, which may be nil.
func (s *Service) newTopology(last *topology) *topology {
	top := &topology{self: s.node.ID(), timing: s.timing, claims: newShardSet(len(s.all)), copies: newShardSet(len(s.all))}
	if last != nil {
		*top = *last
	}
	top.now, top.changed = s.node.Now(), nil
	if last != nil && last.isBeforePause(top.now) {
		top.awakeSince = top.now
	}
	if s.config.keepsSets() {
		top.followLease(s, last)
		top.discarded = s.inside.Locks().Discarded()
		top.lastShutdown, top.isShutdownOver = s.inside.Locks().LastShutdown()
	} else if !s.node.Observer() { // first, so that the view has what the node has learned by then
		top.lapses, top.isInContact = s.node.Contact().Lapses, s.inside.InContact()
	}
	top.table, top.view = s.shards.Table(), s.node.View()
	if s.quorum != nil && (last == nil || last.table != top.table) {
		top.followEligible(s.disk != nil)
	}
	hasNewSets, ownFence := false, top.ownFence
	for _, id := range s.inside.Changed(top.view) {
		stage := s.inside.Stage(top.view, id) // first, so that a member that opens meanwhile is not overlooked
		published, isOpen := s.inside.Member(top.view, id)
		if id == top.self {
			top.ownFence = published.Fence
			continue
		}
		s.starters.note(id, stage, top)
		before := last.member(id)
		var m *member
		if isOpen {
			m = newMember(published, before, len(s.all))
			m.compareType(s.binding.valueType)
		} else if before == nil {
			continue
		}
		top.setMember(id, m)
		hasNewSets = hasNewSets || m == nil || before == nil || !bytes.Equal(m.claims, before.claims) || !bytes.Equal(m.copies, before.copies)
	}
	self, _ := top.view.Get(top.self)
	top.isReturning = self.Returning
	top.loading, top.silent = s.starters.awaited(top, s.disk != nil && !s.absences.isEstablished())
	if hasNewSets {
		top.uniteSets(len(s.all))
	}
	if len(top.changed) > 0 || top.ownFence != ownFence {
		top.findGreatestFence()
	}
	return top
}

// isBeforePause reports whether the next topology is so late that the process cannot have run.
func (top *topology) isBeforePause(now time.Time) bool {
	return now.Sub(top.now) > tickInterval+time.Second
}

// followLease counts the lapses of a member without the gossip lease. They only keep it from claiming shards with stale replicas.
func (top *topology) followLease(s *Service, last *topology) {
	self, _ := s.node.View().Get(top.self)
	top.isInContact = s.inside.InContact() && self.Status != hearsay.StatusDead
	if top.isInContact {
		top.leasedAt = top.now
	}
	if last != nil && last.isInContact && (!top.isInContact || top.now.Sub(last.now) > top.timing.replicaPatience()) {
		top.lapses++
	}
}

// setMember replaces another member of a new topology, or removes it if m is nil.
func (top *topology) setMember(id string, m *member) {
	if len(top.changed) == 0 {
		top.others = slices.Clone(top.others)
	}
	top.changed = append(top.changed, id)
	switch at, isListed := top.find(id); {
	case m == nil:
		top.others = slices.Delete(top.others, at, at+1)
	case isListed:
		top.others[at] = m
	default:
		top.others = slices.Insert(top.others, at, m)
	}
}

func (top *topology) uniteSets(shards int) {
	top.claims, top.copies = newShardSet(shards), newShardSet(shards)
	for _, m := range top.others {
		top.claims.union(m.claims)
		top.copies.union(m.copies)
	}
}

func (top *topology) findGreatestFence() {
	top.greatestFence = 0
	note := func(fence uint64) {
		if fence < maxVersion {
			top.greatestFence = max(top.greatestFence, fence)
		}
	}
	note(top.ownFence)
	for _, m := range top.others {
		note(m.Fence)
	}
}

// newMember returns a member. last is the same one in the last topology, or nil.
func newMember(published inside.Member, last *member, shards int) *member {
	m := &member{Member: published, advert: &advert{}, copies: published.Ready, claims: published.Claims}
	switch {
	case len(m.Advert) == 0:
	case last != nil && bytes.Equal(last.Advert, m.Advert):
		m.advert, m.copies = last.advert, last.advert.Copies
	default:
		_ = m.advert.Unmarshal(m.Advert) // then it is empty, and the member can prove nothing
		m.copies = m.advert.Copies
	}
	if m.Shards != shards { // it means other shards
		m.copies, m.claims = nil, nil
	}
	if last != nil && last.Generation == m.Generation && last.isV1() == m.isV1() && bytes.Equal(last.advert.PublicKey, m.advert.PublicKey) {
		m.process = last.process
	} else {
		m.process = &process{}
	}
	return m
}

func (m *member) compareType(own valueType) {
	m.typeConflict = own.conflict(valueType(m.advert.ValueType))
	if m.typeConflict != "" {
		m.copies = nil
	}
}

// member returns another member of the placement, or nil. The topology may be nil.
func (top *topology) member(id string) *member {
	if top == nil {
		return nil
	}
	if at, ok := top.find(id); ok {
		return top.others[at]
	}
	return nil
}

// find returns the index of a member in others, or the one at which it belongs.
func (top *topology) find(id string) (int, bool) {
	return slices.BinarySearchFunc(top.others, id, func(m *member, id string) int { return strings.Compare(m.ID, id) })
}

// first returns the first owner of a shard, or "".
func (top *topology) first(shard int) string {
	if owners := top.table.OwnersOf(shard); len(owners) > 0 {
		return owners[0]
	}
	return ""
}

func (top *topology) isOwner(shard int, id string) bool {
	return slices.Contains(top.table.OwnersOf(shard), id)
}

// hasAllShards reports whether each shard has a copy somewhere.
func (top *topology) hasAllShards(own shardSet) bool {
	all := slices.Clone(own)
	all.union(top.copies)
	for shard := range top.table.Shards() {
		if !all.has(shard) {
			return false
		}
	}
	return true
}

// isEstablished reports whether another member knows that all shards have been in use.
func (top *topology) isEstablished() bool {
	return slices.ContainsFunc(top.others, func(m *member) bool { return m.advert.IsEstablished })
}

// hasPast reports whether a member has a Store that is older than the quorum.
func (top *topology) hasPast() bool {
	return top.hasOwnPast || slices.ContainsFunc(top.others, func(m *member) bool { return m.advert.HasPast })
}

// foreignMembers returns the other members that have the Store of another quorum.
func (top *topology) foreignMembers() (ids []string) {
	for _, m := range top.others {
		if m.advert.IsForeign {
			ids = append(ids, m.ID)
		}
	}
	return ids
}
