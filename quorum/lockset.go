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
		if f := s.g.outage(); f != nil {
			problem = f.String()
		}
	})
	return problem
}

func (s service) Charter() locks.Charter {
	s.g.mu.Lock()
	defer s.g.mu.Unlock()
	if c := s.g.log.Identity.Charter; c != nil {
		return locks.Charter{Group: c.Group, Lineage: c.Lineage}
	}
	return locks.Charter{}
}

func (s service) LineageOf(member string, generation uint64) uint64 {
	advert := s.g.directory.adverts.Shared(member, generation)
	if advert == nil || advert.Presence == nil || advert.Presence.Charter == nil {
		return 0
	}
	return advert.Presence.Charter.Lineage
}

func (s service) Adverts() any { return s.g.directory.adverts }

func (s service) IsWorking() (isWorking bool) {
	s.g.look(func() { isWorking = s.g.isWorking() })
	return isWorking
}

func (s service) IsEphemeral() bool { return s.g.config.Expect > 0 && !s.g.isPersistent() }

// remaining returns the rest of the lease. It needs no mutex.
func (g *Group) remaining() time.Duration { return g.lease.Load().remaining(g.readClocks()) }

// lockSet implements locks.Set.
type lockSet struct {
	g    *Group
	name string
	// tokens has the token of each lock that was granted and is not dropped, or 0.
	tokens  []atomic.Uint64
	changed chan struct{}
	// wanted has no zeros at its end, and is replaced rather than changed.
	wanted  locks.Bitmap
	hasNews bool
	// accesses wait for the leader. isAccessing: a function sends them.
	accesses       []*access
	isAccessing    bool
	accessFailures int
	// accessHalvings is how often maxAccesses is halved for the next call.
	accessHalvings int
	// isPinned is the last argument of Pin.
	isPinned atomic.Bool
}

func (s *lockSet) Pin(hasData bool) { s.isPinned.Store(hasData) }

func (g *Group) openSet(name string, slots int) (*lockSet, error) {
	h, size := &g.holdings, len(name)+slots/8+wantOverhead
	for _, s := range h.sets {
		size += len(s.name) + len(s.tokens)/8 + wantOverhead
	}
	switch {
	case len(name) > locks.MaxNameBytes || !utf8.ValidString(name):
		return nil, fmt.Errorf("the name %.64q is too long, or is not UTF-8: choose another", name)
	case slots < 1 || slots > locks.MaxSlots:
		return nil, fmt.Errorf("a quorum cannot decide about %d shards: use 1 to %d", slots, locks.MaxSlots)
	case size > maxWantBytes:
		return nil, errors.New("the member asks for too many locks at once: use fewer or shorter names, or fewer shards")
	case h.find(name) != nil:
		return nil, fmt.Errorf("the locks %q are open on this member: close them first", name)
	}
	s := &lockSet{g: g, name: name, tokens: make([]atomic.Uint64, slots), changed: make(chan struct{}, 1)}
	h.sets = append(h.sets, s)
	return s, nil
}

func (s *lockSet) Token(slot int) uint64 {
	token := s.tokens[slot].Load()
	// The second look makes sure that the lease is not that of the next session.
	if token == 0 || s.g.remaining() == 0 || s.tokens[slot].Load() != token {
		return 0
	}
	return token
}

func (s *lockSet) Want(slots locks.Bitmap) { s.g.do(func() { s.want(slots) }) }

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
	s.wanted, s.g.holdings.hasChanged = slices.Clone(slots), true
}

func (s *lockSet) Drop(slot int) { s.g.do(func() { s.drop(slot) }) }

func (s *lockSet) drop(slot int) {
	if token := s.tokens[slot].Swap(0); token != 0 {
		s.g.holdings.drop(s.name, uint32(slot), token)
	}
}

func (s *lockSet) RaiseFloor(token uint64) { s.g.do(func() { s.g.holdings.raiseFloor(token) }) }

func (s *lockSet) Changed() <-chan struct{} { return s.changed }

func (s *lockSet) Close() { s.g.do(s.close) }

func (s *lockSet) close() {
	s.want(nil)
	s.g.holdings.sets = without(s.g.holdings.sets, s)
}
