package replica

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/state"
)

// member is the state of one member: its contents and, if needed, the message with the visible ones.
//
// A message takes several times the memory of a few small contents, and a program may never read most members. So a
// member stays encoded until View or Shared reads it, or until a content can only be judged in the whole message.
type member[M any] struct {
	// few has the contents until there are more than maxFew. Those of an encoded member all decode, and exceed no limit.
	few []state.Change
	// generation is the generation of the member that wrote the state.
	generation uint64
	// version is the greatest version received.
	version uint64
	// decodedState is nil while the member is encoded. This node never is.
	*decodedState[M]
}

// maxFew is the largest number of contents in member.few.
const maxFew = 8

// decodedState is the message of a member, with all that depends on it.
type decodedState[M any] struct {
	message *M
	// many replaces member.few, for good, when that has no more room.
	many map[state.Slot]state.Change
	// counts has the number of slots of each field, for this node only.
	counts map[uint32]int
	// surplus has the entries of each map that max_items hides. An entry can arrive before the removal that made
	// room for it.
	surplus map[uint32]map[state.Slot]bool
	dense   denseValues
	// decoded is the most memory that decoders have put into message, and rebuilt its value after the last rebuild.
	decoded, rebuilt int64
	// isShared: Shared has returned message, so it must not change any more.
	isShared bool
}

func (m *member[M]) isEncoded() bool { return m.decodedState == nil }
func (m *member[M]) hasMany() bool   { return !m.isEncoded() && m.many != nil }

// indexOf returns the position of a slot in few, or -1.
func (m *member[M]) indexOf(slot state.Slot) int {
	for i := range m.few {
		if m.few[i].Slot == slot {
			return i
		}
	}
	return -1
}

// content returns the content of a slot, also a hidden one.
func (m *member[M]) content(slot state.Slot) (ch state.Change, ok bool) {
	if m.hasMany() {
		ch, ok = m.many[slot]
	} else if at := m.indexOf(slot); at >= 0 {
		ch, ok = m.few[at], true
	}
	return ch, ok
}

// store replaces or removes the content of a slot, and reports whether there was one. An encoded member must have room.
func (m *member[M]) store(ch *state.Change) (hadContent bool) {
	at := m.indexOf(ch.Slot)
	if at < 0 && !ch.Deleted && len(m.few) == maxFew {
		m.many = make(map[state.Slot]state.Change)
		for _, known := range m.few {
			m.many[known.Slot] = known
		}
		m.few = nil
	}
	hadContent = at >= 0
	switch {
	case m.hasMany():
		_, hadContent = m.many[ch.Slot]
		if ch.Deleted {
			delete(m.many, ch.Slot)
		} else {
			m.many[ch.Slot] = *ch
		}
	case hadContent && ch.Deleted:
		m.few = slices.Delete(m.few, at, at+1)
	case hadContent:
		m.few[at] = *ch
	case !ch.Deleted:
		m.few = append(append(make([]state.Change, 0, len(m.few)+1), m.few...), *ch) // without spare room
	}
	if hadContent {
		m.count(ch.Field, -1)
	}
	if !ch.Deleted {
		m.count(ch.Field, 1)
	}
	return hadContent
}

func (m *member[M]) count(field uint32, slots int) {
	if !m.isEncoded() && m.counts != nil {
		m.counts[field] += slots
	}
}

// sorted returns the contents in the order of their versions.
func (m *member[M]) sorted() []state.Change {
	contents := slices.Clone(m.few)
	if m.hasMany() {
		contents = slices.AppendSeq(contents, maps.Values(m.many))
	}
	slices.SortFunc(contents, func(a, b state.Change) int {
		return cmp.Or(cmp.Compare(a.Version, b.Version), a.Slot.Compare(b.Slot))
	})
	return contents
}

// isWithheld reports whether a limit keeps the content of a slot out of the message.
func (m *member[M]) isWithheld(slot state.Slot) bool {
	return !m.isEncoded() && (m.surplus[slot.Field][slot] || m.dense.waiting[slot] > 0)
}

func (m *member[M]) addSurplus(slot state.Slot) {
	if m.surplus == nil {
		m.surplus = map[uint32]map[state.Slot]bool{}
	}
	if m.surplus[slot.Field] == nil {
		m.surplus[slot.Field] = map[state.Slot]bool{}
	}
	m.surplus[slot.Field][slot] = true
}

// canStayEncoded reports whether an encoded member can take a change without its message: there is room for the content,
// and it is certain to be shown as it is.
func (r *Replica[M, F]) canStayEncoded(m *member[M], ch *state.Change) bool {
	if ch.Deleted {
		return true
	}
	room := maxFew
	if f := r.typ.ofSlot(ch.Field); f != nil && f.KeyTag != 0 && f.MaxItems > 0 {
		room = min(room, f.MaxItems)
	}
	return (len(m.few) < room || m.indexOf(ch.Slot) >= 0) && r.typ.Apply(new(M), ch) == nil
}

// needMessage decodes a member, if it is encoded.
func (r *Replica[M, F]) needMessage(id string, m *member[M]) {
	if m.isEncoded() {
		m.decodedState = &decodedState[M]{message: new(M)}
		r.decodeAll(id, m)
	}
}

// copyOf returns a message of a member that the caller may change. It does not change the member.
func (r *Replica[M, F]) copyOf(id string, m *member[M]) *M {
	if !m.isEncoded() {
		return r.typ.Clone(m.message)
	}
	copied := *m
	r.needMessage(id, &copied)
	return copied.message
}
