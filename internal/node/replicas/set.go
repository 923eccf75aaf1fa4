package replicas

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
)

// ErrOpen is returned by Set.Open if the node already has an open replica of
// the same type of state.
var ErrOpen = errors.New("hearsay: the node already has a replica of this state")

// Replica is a generated replica of any type of state.
type Replica interface {
	// TypeName returns the name of the type of state.
	TypeName() string
	// TypeID returns the number of the type of state on the wire.
	TypeID() uint32
	// Attach connects the replica to host, which holds its state from now on.
	// It returns the changes that were written before.
	Attach(host replica.Host) ([]state.Change, error)
	// Feed applies updates. The slice is valid during the call only.
	Feed(updates []replica.Update)
	// Close ends the replica: no more updates will follow.
	Close()
}

// Set holds the open replicas of one node. It is not safe for concurrent use:
// only the driver of the node's coordinator may use it.
type Set struct {
	// OnChange, if not nil, sees each change of member state, also of types without a replica.
	OnChange func(*state.Change)

	// OnWrite, unless nil, is called after each change of the node's own state.
	OnWrite func([]state.Change)

	coordinator *membership.Coordinator
	self        string
	open        map[uint32]Replica    // by type of state
	checks      map[uint32]*typeCheck // by type of state; not all replicas have one
	updates     []replica.Update      // reused
	// hasNewState: state has changed since the last call of Feed.
	hasNewState bool
}

// New returns an empty set. Create at most one set for a coordinator, because
// the coordinator returns each change only once.
func New(coordinator *membership.Coordinator) *Set { return &Set{coordinator: coordinator} }

// Open attaches r to host and feeds it the known state of its type. It also
// publishes the values that were written to r before. An error is ErrOpen, or
// comes from the replica or the protocol. The set is then unchanged, and r is
// unusable.
func (s *Set) Open(now membership.Instant, r Replica, host replica.Host) error {
	if _, open := s.open[r.TypeID()]; open {
		return fmt.Errorf("%w: %s", ErrOpen, r.TypeName())
	}
	s.feedChanges() // r must not receive these changes again after the known state
	written, err := r.Attach(host)
	if err != nil {
		delete(s.checks, r.TypeID())
		return fmt.Errorf("hearsay: %s: %w", r.TypeName(), errortext.Cause(err))
	}
	s.self = host.Self()
	r.Feed(s.checked(r.TypeID(), s.knownState(r.TypeID())))
	if s.open == nil {
		s.open = map[uint32]Replica{}
	}
	s.open[r.TypeID()] = r
	if err := s.Write(now, written); err != nil {
		delete(s.open, r.TypeID())
		delete(s.checks, r.TypeID())
		r.Close() // ends the loops over its changes, which the node no longer closes
		return fmt.Errorf("hearsay: %s: %w", r.TypeName(), errortext.Cause(err))
	}
	s.feedChanges() // the next setter of r must see what was written
	return nil
}

// Write changes the node's own state.
func (s *Set) Write(now membership.Instant, changes []state.Change) error {
	changes = s.withOutline(changes)
	err := s.coordinator.WriteState(now, changes)
	if err == nil && len(changes) > 0 && s.OnWrite != nil {
		s.OnWrite(changes)
	}
	return err
}

// Get returns the open replica of a type of state, or nil.
func (s *Set) Get(typeID uint32) Replica { return s.open[typeID] }

// knownState returns the status of all members in the view, and the state of one
// type that the node holds.
func (s *Set) knownState(typeID uint32) []replica.Update {
	var updates []replica.Update
	// Later status events continue from the view, not from the table.
	view := s.coordinator.View()
	for m := range view.Members() {
		updates = append(updates, replica.Update{Kind: replica.Alive, Member: m.ID})
	}
	for m := range view.Gone() {
		updates = append(updates, replica.Update{Kind: replica.Died, Member: m.ID})
	}
	for m := range view.Dead() {
		if m.Reaped {
			updates = append(updates, replica.Update{Kind: replica.Died, Member: m.ID})
		}
	}
	updates = appendState(updates, s.self, s.coordinator.OwnState(), typeID)
	for _, entries := range [][]*records.Entry{s.coordinator.Table().Peers(), s.coordinator.Table().Gone()} {
		for _, e := range entries {
			updates = appendState(updates, e.ID(), e.State(), typeID)
		}
	}
	return updates
}

// appendState appends a member's contents of one type. held may be nil.
func appendState(updates []replica.Update, id string, held *state.Store, typeID uint32) []replica.Update {
	if held == nil {
		return updates
	}
	for ch := range held.All() {
		if ch.Type == typeID {
			updates = append(updates, replica.Update{Member: id, Generation: held.Generation(), Change: ch})
		}
	}
	return updates
}

// Feed passes the changes of state since the last call to the open replicas,
// and then the status changes in events. Call it with the events of each step. It
// reports whether any state has changed.
func (s *Set) Feed(events ...membership.Event) (hasNewState bool) {
	if len(s.open) == 0 {
		return false
	}
	s.feedChanges()
	s.feedStatus(events)
	hasNewState, s.hasNewState = s.hasNewState, false
	return hasNewState
}

// maxKeptUpdates is the largest number of updates whose memory is reused.
const maxKeptUpdates = 256

func (s *Set) feedChanges() {
	changes := s.coordinator.StateChanges()
	s.hasNewState = s.hasNewState || len(changes) > 0
	for len(changes) > 0 {
		first := &changes[0]
		if first.Reset {
			for _, check := range s.checks {
				check.forget(first.ID)
			}
			s.feedAll(replica.Update{Kind: replica.Reset, Member: first.ID})
			changes = changes[1:]
			continue
		}
		if first.Continued {
			s.feedAll(replica.Update{Kind: replica.Continued, Member: first.ID, Generation: uint64(first.Generation)})
			changes = changes[1:]
			continue
		}
		kind := first.Change.Type
		s.updates = s.updates[:0]
		for len(changes) > 0 && !changes[0].Reset && !changes[0].Continued && changes[0].Change.Type == kind {
			ch := &changes[0]
			if s.OnChange != nil {
				s.OnChange(&ch.Change)
			}
			s.updates = append(s.updates, replica.Update{Member: ch.ID, Generation: uint64(ch.Generation), Change: ch.Change})
			changes = changes[1:]
		}
		if kind == OutlineType {
			s.noteOutlines(s.updates)
		} else if r := s.open[kind]; r != nil {
			r.Feed(s.checked(kind, s.updates))
		}
		clear(s.updates)
	}
	if cap(s.updates) > maxKeptUpdates {
		s.updates = nil
	}
	s.feedWaiting()
}

// feedStatus passes on which members the view shows as live or gone, and which it
// no longer has.
func (s *Set) feedStatus(events []membership.Event) {
	for _, event := range events {
		e, ok := event.(membership.MemberStatusChanged)
		if !ok {
			continue
		}
		kind := replica.Hidden
		switch {
		case e.Member.Status.Live():
			kind = replica.Alive
		case e.Member.Status.IsGone():
			kind = replica.Died
		}
		s.feedAll(replica.Update{Kind: kind, Member: e.Member.ID})
	}
}

func (s *Set) feedAll(update replica.Update) {
	for _, r := range s.open { // in any order: replicas are independent
		r.Feed([]replica.Update{update})
	}
}

// Close closes all replicas. Their last state stays readable.
func (s *Set) Close() {
	for _, r := range s.open {
		r.Close()
	}
}
