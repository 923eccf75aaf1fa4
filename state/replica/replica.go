package replica

import (
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/basics/journal"
	"github.com/hearsay-gossip/hearsay/state"
)

// Host stores the state of a node for its replicas.
type Host interface {
	// Self returns the node ID.
	Self() string
	// Write applies changes of the node's own state, all or none. It feeds the
	// results to the replica before it returns.
	Write(changes []state.Change) error
}

// Replica is a typed view of the state that all members publish, for one
// message type. Generated types embed it and add a setter for each field. F is
// the type of the field names.
type Replica[M any, F ~uint32] struct {
	typ *Type[M]
	id  uint32
	// changedMembers has the members of the latest updates, for rosters and placements.
	changedMembers

	// writing is locked from reading this node's state to writing the difference.
	writing sync.Mutex
	// writingDense is locked from checking the memory of dense values to writing them.
	writingDense sync.Mutex
	// mu protects the fields below.
	mu sync.RWMutex
	// self is the key of this node in members: its node ID, or empty without a
	// host. Without a host, local stores this node's state, and others stores the
	// state of the other members.
	host    Host
	self    string
	local   *state.Store
	others  map[string]*state.Store
	members map[string]*member[M]
	// statuses has the members in the node's view, also those without state.
	statuses      statusTable
	subscriptions []*subscription
	isClosed      bool
}

// changedMembers lets a Replica embed a journal without exporting a field.
type changedMembers = journal.Journal

// New returns a replica without a node. Generated code calls it.
func New[M any, F ~uint32](typ *Type[M]) *Replica[M, F] {
	return &Replica[M, F]{
		typ: typ, id: state.TypeID(typ.Name), local: state.NewStore(state.Config{}),
		others: map[string]*state.Store{}, members: map[string]*member[M]{},
	}
}

// TypeName returns the full name of the message.
func (r *Replica[M, F]) TypeName() string { return r.typ.Name }

// Bytes returns the part of the node's state budget that this node's message
// uses. It counts the keys and values, and state.SlotOverhead for each field or
// entry. All types of the node share the budget. Tombstones use it too, and are
// not included in Bytes.
func (r *Replica[M, F]) Bytes() int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	bytes := 0
	if m := r.members[r.self]; m != nil {
		for _, ch := range m.sorted() {
			bytes += state.SlotOverhead + len(ch.Key) + len(ch.Value)
		}
	}
	return bytes
}

// Own returns a copy of this node's message.
func (r *Replica[M, F]) Own() *M {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if m := r.members[r.self]; m != nil {
		return r.typ.Clone(m.message)
	}
	return new(M)
}

// Of returns a copy of a member's message. It reports false if the member has no
// known state, or if the node's view does not have the member.
//
// Of a dead or removed member, Of returns the last state, and true. The schema
// can hide or drop fields in that case (when_dead). To choose a live member, use
// All.
func (r *Replica[M, F]) Of(member string) (message *M, ok bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	m := r.visible(member)
	if m == nil {
		return nil, false
	}
	return r.copyOf(member, m), true
}

// visible returns a member that has known state and is in the node's view, or nil.
func (r *Replica[M, F]) visible(id string) *member[M] {
	if r.statusOf(id) == Hidden {
		return nil
	}
	return r.members[id]
}

// View calls read with the message that Of returns, without copying it. It
// reports whether there is one. read must neither modify nor keep the message.
// It must return soon, because the replica cannot change in the meantime.
//
// The replica keeps small state encoded until View or Shared reads it, and then keeps the message too.
func (r *Replica[M, F]) View(member string, read func(*M)) bool {
	m := r.lockDecoded(member)
	defer r.mu.RUnlock()
	if m != nil {
		read(m.message)
	}
	return m != nil
}

// lockDecoded locks the replica for reading. It returns a visible member that has its message, or nil.
func (r *Replica[M, F]) lockDecoded(id string) *member[M] {
	for {
		r.mu.RLock()
		if m := r.visible(id); m == nil || !m.isEncoded() {
			return m
		}
		r.mu.RUnlock()
		r.mu.Lock()
		if m := r.visible(id); m != nil {
			r.needMessage(id, m)
		}
		r.mu.Unlock()
	}
}

// Shared returns the message of a live member without copying it. The caller must not
// modify it, and later changes of the member do not affect it. Shared returns nil if the
// replica has no state of this generation of the member. hearsay.Rosters calls it.
func (r *Replica[M, F]) Shared(member string, generation uint64) *M {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.members[member]
	if m == nil || r.statusOf(member) != Alive || m.generation != generation && member != r.self {
		return nil // this node's own state remains valid in its next generation
	}
	r.needMessage(member, m)
	m.isShared = true
	return m.message
}

// All iterates over the live members with known state, sorted by node ID, with a
// copy of each message. They include suspects, and this node even while its view shows it as dead. Another member that the
// node's view shows as dead or removed is in Gone instead.
//
// Members that appear during the loop are not included, and members that die
// before their turn are skipped. Each message is as recent as its iteration.
func (r *Replica[M, F]) All() iter.Seq2[string, *M] { return r.withStatus(Alive) }

// Gone iterates over the members that are dead or removed and whose state is
// still known, sorted by node ID, with a copy of each message. The node forgets
// their state together with the member.
func (r *Replica[M, F]) Gone() iter.Seq2[string, *M] { return r.withStatus(Died) }

// withStatus iterates over the members that have a status at their turn.
func (r *Replica[M, F]) withStatus(status UpdateKind) iter.Seq2[string, *M] {
	return func(yield func(string, *M) bool) {
		r.mu.RLock()
		ids := slices.Sorted(maps.Keys(r.members))
		r.mu.RUnlock()
		for _, id := range ids {
			if m := r.copyWithStatus(id, status); m != nil && !yield(id, m) {
				return
			}
		}
	}
}

// copyWithStatus returns a copy of a member's message, or nil if the member has
// no known state or another status.
func (r *Replica[M, F]) copyWithStatus(id string, status UpdateKind) *M {
	r.mu.RLock()
	defer r.mu.RUnlock()
	m := r.members[id]
	if m == nil || r.statusOf(id) != status {
		return nil
	}
	return r.copyOf(id, m)
}
