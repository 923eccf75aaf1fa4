package replica

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Change is a changed field, or a changed entry of a map field, of one member.
type Change[M any, F ~uint32] struct {
	// Member is the node ID of the member. It may be this node.
	Member string
	// Field is, for a oneof, the case that was set, or the one that was cleared.
	Field F
	// Deleted is true if the field was cleared, the entry was removed, or the
	// member's state is hidden or forgotten.
	Deleted bool
	// Version is the member's state version at the change.
	Version uint64
	// Value contains only the changed field. For a map, it contains only the
	// changed entry. A removed entry has its key and the zero value.
	Value *M
}

// Changes returns an iterator over the changes of all members, live and gone. A loop first
// receives the current state as changes, then each change from then on. The loop exits
// when ctx is done, or when the node has stopped and all changes are delivered.
//
// The death of a member changes only the fields that the schema hides or drops
// (when_dead). To react to every death and return, use the events of the node.
//
// A slow loop never blocks the node. It receives the latest content of each field. If a
// field changes several times before the loop continues, it yields one change. An entry
// that was added and removed yields none.
func (r *Replica[M, F]) Changes(ctx context.Context) iter.Seq[Change[M, F]] {
	return func(yield func(Change[M, F]) bool) {
		s := r.subscribe()
		defer r.unsubscribe(s)
		for ctx.Err() == nil {
			if change, ok := r.next(s); ok {
				if !yield(change) {
					return
				}
				continue
			}
			r.mu.RLock()
			isDone := r.isClosed && s.isEmpty()
			host, canWait := r.host.(waiter)
			r.mu.RUnlock()
			if isDone {
				return
			}
			if !canWait {
				select {
				case <-s.signal:
				case <-ctx.Done():
				}
			} else if host.WaitSignal(ctx, s.signal) != nil {
				return // at the end of the node, Close has sent a last signal before
			}
		}
	}
}

// waiter is the Host of every node, real or simulated. The method is not part of Host, which other
// programs implement.
type waiter interface {
	WaitSignal(ctx context.Context, signal <-chan struct{}) error
}

// Follow is Changes without blocking, for callers that have a loop of their own. Services use
// Changes, also in a simulation. next returns the next change, or false if
// there is none yet. stop cancels the subscription. Call both from one goroutine.
func (r *Replica[M, F]) Follow() (next func() (Change[M, F], bool), stop func()) {
	s := r.subscribe()
	return func() (Change[M, F], bool) { return r.next(s) }, func() { r.unsubscribe(s) }
}

// next returns the next change of a subscription, if there is one.
func (r *Replica[M, F]) next(s *subscription) (Change[M, F], bool) {
	id, ch, ok := s.pop()
	if !ok {
		return Change[M, F]{}, false
	}
	change, at := r.typed(id, &ch), memberSlot{id, ch.Slot}
	if last, ok := s.cases[at]; ok && ch.Deleted {
		change.Field = F(last)
	}
	if ch.Deleted || uint32(change.Field) == ch.Field {
		delete(s.cases, at)
	} else {
		s.cases[at] = uint32(change.Field)
	}
	return change, true
}

// typed decodes a change.
func (r *Replica[M, F]) typed(id string, ch *state.Change) Change[M, F] {
	typed := Change[M, F]{Member: id, Field: F(ch.Field), Deleted: ch.Deleted, Version: ch.Version, Value: new(M)}
	if !ch.Deleted {
		// The slot of a oneof contains the field that is set.
		if tag, _ := wire.Tag(ch.Value, 0); tag != 0 {
			typed.Field = F(tag >> 3)
		}
	}
	decoded := *ch
	if f := r.typ.ofSlot(ch.Field); ch.Deleted && f != nil && f.KeyTag != 0 {
		decoded.Deleted, decoded.Value = false, AppendKey(nil, ch.Field, f.KeyTag, ch.Key)
	}
	if errors.Is(r.typ.Apply(typed.Value, &decoded), wire.ErrLimit) {
		_ = r.typ.applyDense(typed.Value, &decoded) // the change was applied before, so it is valid
	}
	return typed
}

// subscription queues the changes for one loop. Its size is bounded by the
// number of slots, however slow the loop is.
type subscription struct {
	// signal has capacity 1 and contains a token if changes may be pending.
	signal chan struct{}
	// cases has the case of each oneof that the loop has received last, unless its number is that of the slot. Only the loop uses it.
	cases map[memberSlot]uint32

	mu      sync.Mutex
	pending map[memberSlot]pendingChange
	// order contains the pending slots from head on. It may also contain slots
	// that are no longer pending.
	order []memberSlot
	head  int
}

type memberSlot struct {
	member string
	slot   state.Slot
}

// pendingChange is the next change of a slot for the loop.
type pendingChange struct {
	state.Change
	// isNew is true if the loop has received no content of the slot.
	isNew bool
}

// push replaces the pending change of a slot. wasVisible reports whether the
// slot had a visible content before.
func (s *subscription) push(member string, ch state.Change, wasVisible bool) {
	at := memberSlot{member, ch.Slot}
	s.mu.Lock()
	defer s.mu.Unlock()
	p, isPending := s.pending[at]
	if !isPending {
		p.isNew = !wasVisible
	}
	if ch.Deleted && p.isNew {
		delete(s.pending, at) // the loop never received the removed content
		return
	}
	p.Change = ch
	s.pending[at] = p
	if !isPending {
		s.enqueue(at)
	}
	s.wake()
}

// enqueue appends a slot to the order. It first removes the slots that are no
// longer pending, if they are the majority.
func (s *subscription) enqueue(at memberSlot) {
	if len(s.order) > 64 && len(s.order) > 2*len(s.pending) {
		kept := s.order[:0]
		isQueued := make(map[memberSlot]bool, len(s.pending))
		for _, slot := range s.order[s.head:] {
			if _, isPending := s.pending[slot]; isPending && !isQueued[slot] && slot != at {
				isQueued[slot] = true
				kept = append(kept, slot)
			}
		}
		clear(s.order[len(kept):])
		s.order, s.head = kept, 0
	}
	s.order = append(s.order, at)
}

// maxKeptChanges is the largest number of changes for which an empty subscription keeps memory.
const maxKeptChanges = 256

func (s *subscription) pop() (member string, ch state.Change, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.head < len(s.order) {
		at := s.order[s.head]
		s.order[s.head] = memberSlot{}
		s.head++
		if p, isPending := s.pending[at]; isPending {
			delete(s.pending, at)
			return at.member, p.Change, true
		}
	}
	s.order, s.head = s.order[:0], 0
	if cap(s.order) > maxKeptChanges { // a loop begins with the state of all members
		s.order, s.pending = nil, map[memberSlot]pendingChange{}
	}
	return "", ch, false
}

func (s *subscription) isEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.pending) == 0
}

func (s *subscription) wake() {
	select {
	case s.signal <- struct{}{}:
	default:
	}
}

// subscribe adds a subscription that begins with all visible contents.
func (r *Replica[M, F]) subscribe() *subscription {
	s := &subscription{signal: make(chan struct{}, 1), pending: map[memberSlot]pendingChange{}, cases: map[memberSlot]uint32{}}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(r.members)) {
		m := r.members[id]
		for _, ch := range m.sorted() {
			if !r.isHidden(id, ch.Field) && !m.isWithheld(ch.Slot) {
				s.push(id, ch, false)
			}
		}
	}
	r.subscriptions = append(r.subscriptions, s)
	return s
}

func (r *Replica[M, F]) unsubscribe(s *subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.subscriptions = slices.DeleteFunc(r.subscriptions, func(other *subscription) bool { return other == s })
}
