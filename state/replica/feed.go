package replica

import (
	"errors"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/journal"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

// UpdateKind is the kind of an Update.
type UpdateKind uint8

const (
	// Changed: a slot has a new content, or was removed.
	Changed UpdateKind = iota
	// Reset: the member's state is forgotten.
	Reset
	// Alive: the node's view shows the member as live. All its fields are visible.
	Alive
	// Died: the view shows the member as dead or removed. Its fields with Hide are hidden,
	// even if they change later.
	Died
	// Hidden: the view does not have the member any more. It is quarantined or
	// forgotten. All its fields are hidden, as before the first Alive or Died.
	Hidden
	// Continued: the member's state goes on in Generation, without a change.
	Continued
)

// Update reports a change of a member to a replica.
type Update struct {
	Kind   UpdateKind
	Member string
	// Generation is the generation of the member that wrote Change, or with Continued the new one.
	Generation uint64
	// Change has the replica's type. Its value must not be modified any more.
	Change state.Change
}

// Attach makes host store this node's state from now on. It returns the changes that write
// the current state to the host. The host then feeds the status and the known state of all
// members. Hosts call Attach once; a second call returns ErrAttached.
func (r *Replica[M, F]) Attach(host Host) ([]state.Change, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.host != nil {
		return nil, ErrAttached
	}
	written := slices.Collect(r.local.All())
	r.forget(r.self)
	for _, other := range slices.Sorted(maps.Keys(r.others)) {
		r.forget(other)
	}
	r.host, r.self, r.local, r.others = host, host.Self(), nil, nil
	r.describeTo(host)
	return written, nil
}

// checkingHost is the Host of every node, real or simulated. The method is not part of Host, which other programs implement.
type checkingHost interface {
	// CheckTypes makes the host withhold the values whose type differs from that in a descriptor. Only Attach calls it.
	CheckTypes(set, name string, fields []Field)
}

// describeTo passes the schema of the message to the host.
func (r *Replica[M, F]) describeTo(host Host) {
	checking, canCheck := host.(checkingHost)
	message, isGenerated := any(new(M)).(interface{ ProtoDescriptor() (set, name string) })
	if !canCheck || !isGenerated {
		return
	}
	if set, name := message.ProtoDescriptor(); name == r.typ.Name {
		checking.CheckTypes(set, name, r.typ.Fields)
	}
}

// TypeID returns the number that identifies the message type on the wire.
func (r *Replica[M, F]) TypeID() uint32 { return r.id }

// Feed applies updates in the order in which they happened. Hosts call it.
func (r *Replica[M, F]) Feed(updates []Update) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range updates {
		u := &updates[i]
		journal.Note(&r.changedMembers, u.Member)
		switch u.Kind {
		case Changed:
			r.applyChange(u.Member, u.Generation, u.Change)
		case Reset:
			r.forget(u.Member)
		case Continued:
			if m := r.members[u.Member]; m != nil {
				m.generation = u.Generation
			}
		case Alive, Died, Hidden:
			r.setStatus(u.Member, u.Kind)
		}
	}
}

// Close stops all loops over Changes after their pending changes. Hosts call it when the
// node stops. The replica remains readable.
func (r *Replica[M, F]) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isClosed = true
	for _, s := range r.subscriptions {
		s.wake()
	}
}

// applyChange stores a change of a member's state.
func (r *Replica[M, F]) applyChange(id string, generation uint64, ch state.Change) {
	m := r.members[id]
	if m == nil {
		m = new(member[M])
		if id == r.self {
			r.needMessage(id, m)
			m.counts = map[uint32]int{}
		}
		r.members[id] = m
		r.statuses.set(id, r.statuses.get(id), true)
	}
	if m.isEncoded() && !r.canStayEncoded(m, &ch) {
		r.needMessage(id, m)
	}
	m.generation, m.version = generation, max(m.version, ch.Version)
	hadContent := m.store(&ch)
	if ch.Deleted && !hadContent {
		return // a key of another type could decode to that of a different entry
	}
	if r.isHidden(id, ch.Field) {
		return
	}
	if m.isEncoded() {
		r.publish(id, ch, hadContent)
		return
	}
	defer r.settle(id, m, m.dense.total)
	r.show(id, m, ch, hadContent)
	if waiting := m.surplus[ch.Field]; ch.Deleted && len(waiting) > 0 {
		next, _ := m.content(slices.MinFunc(slices.Collect(maps.Keys(waiting)), state.Slot.Compare))
		r.show(id, m, next, false)
	}
}

// show applies a change to the visible message and queues it for all
// subscriptions. wasVisible reports whether the slot had a visible content
// before.
func (r *Replica[M, F]) show(id string, m *member[M], ch state.Change, wasVisible bool) {
	if m.isShared {
		m.message, m.isShared = r.typ.Clone(m.message), false
	}
	wasVisible = wasVisible && !m.isWithheld(ch.Slot)
	delete(m.surplus[ch.Field], ch.Slot)
	if err := r.decode(m, &ch); err != nil {
		if errors.Is(err, wire.ErrLimit) && !ch.Deleted {
			m.addSurplus(ch.Slot)
		}
		// The owner's replica refuses values that cannot be decoded. Clear the field.
		ch.Deleted, ch.Value = true, nil
		_ = r.typ.Apply(m.message, &ch) // it fails only for a key that no entry can have
	}
	r.publish(id, ch, wasVisible)
}

// settle ends a change of a member's message. denseBefore is the memory of its dense values before the change.
func (r *Replica[M, F]) settle(id string, m *member[M], denseBefore int) {
	if m.dense.total < denseBefore {
		r.showWaiting(id, m)
	}
	if m.decoded > 2*m.rebuilt+rebuildSlack {
		r.rebuild(id, m)
	}
}

// rebuildSlack keeps small messages from being rebuilt often.
const rebuildSlack = 4 << 20

// rebuild decodes a member's message anew. A message keeps the memory of replaced values for reuse, and all that a
// value had beside its own field, so a member could make it grow with each write.
func (r *Replica[M, F]) rebuild(id string, m *member[M]) {
	m.message, m.isShared, m.decoded = new(M), false, 0
	r.decodeAll(id, m)
}

// decodeAll puts the visible contents of a member into its message, which is empty.
func (r *Replica[M, F]) decodeAll(id string, m *member[M]) {
	for _, ch := range m.sorted() {
		if !r.isHidden(id, ch.Field) && !m.isWithheld(ch.Slot) && r.decode(m, &ch) != nil {
			_ = r.typ.Apply(m.message, &state.Change{Slot: ch.Slot, Deleted: true})
		}
	}
	m.rebuilt = m.decoded
}

func (r *Replica[M, F]) publish(id string, ch state.Change, wasVisible bool) {
	for _, s := range r.subscriptions {
		s.push(id, ch, wasVisible)
	}
}

// statusOf returns Alive, Died or Hidden. This node is always Alive, and without
// a host all members are.
func (r *Replica[M, F]) statusOf(id string) UpdateKind {
	if r.host == nil || id == r.self {
		return Alive
	}
	return r.statuses.get(id)
}

// isHidden reports whether a field is hidden because of its member's status.
func (r *Replica[M, F]) isHidden(id string, slot uint32) bool {
	return r.hides(r.statusOf(id), slot)
}

// hides reports whether a field is hidden while its member has a status.
func (r *Replica[M, F]) hides(status UpdateKind, slot uint32) bool {
	if status != Died {
		return status == Hidden
	}
	f := r.typ.ofSlot(slot)
	return f != nil && f.WhenDead == Hide
}

// setStatus changes the status of a member. It hides or shows the fields whose
// visibility depends on it.
func (r *Replica[M, F]) setStatus(id string, status UpdateKind) {
	before := r.statusOf(id)
	r.statuses.set(id, status, r.members[id] != nil)
	after, m := r.statusOf(id), r.members[id]
	if after == before || m == nil {
		return
	}
	if !m.isEncoded() {
		defer r.settle(id, m, m.dense.total)
	}
	for _, ch := range m.sorted() {
		isHidden := r.hides(after, ch.Field)
		if isHidden == r.hides(before, ch.Field) {
			continue
		}
		if isHidden {
			ch.Deleted, ch.Value = true, nil
		}
		if m.isEncoded() {
			r.publish(id, ch, isHidden)
		} else {
			r.show(id, m, ch, isHidden)
		}
	}
}

// forget removes a member's state.
func (r *Replica[M, F]) forget(id string) {
	m := r.members[id]
	if m == nil {
		return
	}
	delete(r.members, id)
	for _, ch := range m.sorted() {
		if r.isHidden(id, ch.Field) {
			continue
		}
		ch.Deleted, ch.Value = true, nil
		r.publish(id, ch, true)
	}
}
