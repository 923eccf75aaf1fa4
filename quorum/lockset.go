package quorum

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// This file is the private API through which package placement uses the quorum. Package locks declares its interfaces and
// documents the exported methods, so that placement need not import this package and link Raft.

// service implements locks.Service.
type service struct{ g *Group }

func (s service) Open(name string, slots int) (locks.Set, error) {
	var set *lockSet
	var err error
	s.g.do(func() { set, err = s.g.openSet(name, slots) })
	if set == nil {
		return nil, cmp.Or(err, s.g.err())
	}
	return set, nil
}

func (s service) Remaining() time.Duration { return s.g.remaining() }

func (s service) Problem() (problem string) {
	s.g.do(func() {
		if f := s.g.explainMissingLease(); f != nil {
			problem = f.String()
		}
	})
	return problem
}

// Charter returns the identity of the Raft group that this member belongs to.
func (s service) Charter() locks.Charter {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	if c := s.g.log.Identity.Charter; c != nil {
		return locks.Charter{Group: c.Group, Lineage: c.Lineage}
	}
	return locks.Charter{}
}

// LineageOf returns the ID that a member's group has kept through all recoveries, as the member has published it, or 0.
func (s service) LineageOf(member string, generation uint64) uint64 {
	state := s.g.adverts.states.Shared(member, generation)
	if state == nil || state.Presence == nil || state.Presence.Charter == nil {
		return 0
	}
	return state.Presence.Charter.Lineage
}

// Adverts returns the replica in which each member advertises its Raft group. LineageOf reads it, so a caller watches it
// to notice that a member's group has changed.
func (s service) Adverts() any { return s.g.adverts.states }

func (s service) IsWorking() (isWorking bool) {
	s.g.withFreshAdverts(func() { isWorking = s.g.isWorking() })
	return isWorking
}

// IsEphemeral reports whether this member is a candidate whose Raft log does not outlast a clean stop. A member with Expect 0
// never votes, and so has no log to lose.
func (s service) IsEphemeral() bool { return s.g.config.Expect > 0 && !s.g.isPersistent() }

func (s service) IsClusterOfOne() bool { return s.g.isClusterOfOne() }

// remaining returns the rest of the lease. It needs no mutex.
func (g *Group) remaining() time.Duration { return g.remainingOf(g.lease.Load(), g.readClocks()) }

// remainingOf returns the rest of a lease of this process. All end with the node, although Group.stop runs a moment later.
func (g *Group) remainingOf(l *lease, now instant) time.Duration {
	if g.err() != nil {
		return 0
	}
	return l.remaining(now)
}

// lockSet implements locks.Set: the locks with one name, each of which has a number, its slot. A placement has a slot for
// each shard, and a call of Lead has a single slot. Group.mu protects the fields that are not atomic.
type lockSet struct {
	g *Group
	// name is the name of the locks, the same on all members.
	name string
	// tokens has, by slot, the fencing token of each lock that was granted and not dropped, or 0. The lock is held only
	// while the session also has a lease.
	tokens []atomic.Uint64
	// changed is the result of Changed. It buffers one signal.
	changed chan struct{}
	// wanted has the slots that the process asks for. It has no trailing zero bytes, so equal sets have equal bytes. It
	// is replaced rather than changed, because renewals in flight share it.
	wanted locks.Bitmap
	// hasNews is true if a grant or the end of the session has changed tokens, and Group.reviewLease has yet to signal
	// that.
	hasNews bool
	// accesses has the reads and writes of values that wait for the Raft leader, oldest first (values.go).
	accesses []*access
	// isAccessing is true while the goroutine of sendAccesses runs.
	isAccessing bool
	// accessFailures counts the failed calls of sendAccesses, and selects the voter for the next call.
	accessFailures int
	// accessHalvings is how often maxAccesses is halved for the next call.
	accessHalvings int
	// isPinned is true if the process has data that depends on the values of these locks. It then joins no unrelated
	// group.
	isPinned atomic.Bool
}

func (s *lockSet) Pin(hasData bool) { s.isPinned.Store(hasData) }

// openSet adds a set that wants no locks yet. It refuses if a renewal that asks for all open locks would be too large.
func (g *Group) openSet(name string, slots int) (*lockSet, error) {
	h := &g.holdings
	switch {
	case len(name) > locks.MaxNameBytes || !utf8.ValidString(name):
		return nil, fmt.Errorf("the name %.64q is too long, or is not UTF-8: choose another", name)
	case slots < 1 || slots > locks.MaxSlots:
		return nil, fmt.Errorf("a quorum cannot decide about %d shards: use 1 to %d", slots, locks.MaxSlots)
	case h.wantBytes+wantBytes(name, slots) > maxWantBytes:
		return nil, errors.New("the member asks for too many locks at once: use fewer or shorter names, or fewer shards")
	case h.sets[name] != nil:
		return nil, fmt.Errorf("the locks %q are open on this member: close them first", name)
	}
	s := &lockSet{g: g, name: name, tokens: make([]atomic.Uint64, slots), changed: make(chan struct{}, 1)}
	h.sets[name] = s
	h.wantBytes += wantBytes(name, slots)
	return s, nil
}

// wantBytes returns the most that a set adds to the wishes.
func wantBytes(name string, slots int) int { return len(name) + slots/8 + wantOverhead }

// lacksLocks reports whether a wanted lock has not been granted.
func (s *lockSet) lacksLocks() bool {
	for slot := range s.wanted.All() {
		if slot < len(s.tokens) && s.tokens[slot].Load() == 0 {
			return true
		}
	}
	return false
}

func (s *lockSet) Token(slot int) uint64 {
	token := s.tokens[slot].Load()
	// The session may be replaced between reading the token and reading the lease. That clears the token, so reading it
	// again proves that both belong to one session.
	if token == 0 || s.g.remaining() == 0 || s.tokens[slot].Load() != token {
		return 0
	}
	return token
}

func (s *lockSet) Want(slots locks.Bitmap) { s.g.do(func() { s.want(slots) }) }

// want is Want for a caller that holds Group.mu. Once the node is leaving, it asks for nothing.
func (s *lockSet) want(slots locks.Bitmap) {
	slots = bytes.TrimRight(slots[:min(len(slots), (len(s.tokens)+7)/8)], "\x00")
	if s.g.departure.hasDropped {
		slots = nil
	}
	if bytes.Equal(slots, s.wanted) {
		return
	}
	for slot := range s.wanted.All() {
		if slot < len(s.tokens) && !slots.Has(slot) {
			s.drop(slot)
		}
	}
	s.wanted = slices.Clone(slots)
	s.g.holdings.hasChanged = true
	s.g.holdings.touch(s.name)
}

func (s *lockSet) Drop(slot int) { s.g.do(func() { s.drop(slot) }) }

// drop is Drop for a caller that holds Group.mu. It clears the token before the release is sent, so the next holder
// cannot overlap.
func (s *lockSet) drop(slot int) {
	token := s.tokens[slot].Swap(0)
	if token != 0 {
		s.g.holdings.drop(s.name, uint32(slot), token)
		s.g.holdings.touch(s.name)
	}
}

func (s *lockSet) RaiseFloor(token uint64) { s.g.do(func() { s.g.holdings.raiseFloor(token) }) }

func (s *lockSet) Changed() <-chan struct{} { return s.changed }

func (s *lockSet) Close() { s.g.do(s.close) }

func (s *lockSet) close() {
	s.want(nil)
	if h := &s.g.holdings; h.sets[s.name] == s {
		delete(h.sets, s.name)
		h.wantBytes -= wantBytes(s.name, len(s.tokens))
		h.touch(s.name)
	}
}
