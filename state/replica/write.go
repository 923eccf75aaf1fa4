package replica

import (
	"fmt"
	"slices"

	"github.com/hearsay-gossip/hearsay/state"
)

// Update calls change with a copy of this node's message. It then writes the
// fields and entries that differ, all or none. change must not call the
// replica.
func (r *Replica[M, F]) Update(change func(*M)) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	before := r.Own()
	after := r.typ.Clone(before)
	change(after)
	return r.writeDifference(before, after)
}

// Set replaces this node's message. It writes the fields and entries that
// differ, all or none.
func (r *Replica[M, F]) Set(m *M) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	return r.writeDifference(r.Own(), m)
}

// WriteField writes one field of m. Generated setters call it.
func (r *Replica[M, F]) WriteField(number F, m *M) error {
	ch, err := r.change(uint32(number), "", r.typ.Append(m, nil, uint32(number)))
	if err != nil {
		return err
	}
	return r.write([]state.Change{ch})
}

// ClearField clears a field. The number of the first field of a oneof clears
// the oneof. Generated code calls it.
func (r *Replica[M, F]) ClearField(number F) error {
	ch, _ := r.change(uint32(number), "", nil)
	return r.write([]state.Change{ch})
}

// WriteEntries writes the entries of one map field of m. Generated code calls
// it.
func (r *Replica[M, F]) WriteEntries(number F, m *M) error {
	var changes []state.Change
	var failed error
	r.typ.Entries(m, uint32(number), func(entry []byte) {
		ch, err := r.change(uint32(number), entryKey(entry), entry)
		if err != nil && failed == nil {
			failed = err
		}
		changes = append(changes, ch)
	})
	if failed != nil {
		return failed
	}
	r.writing.Lock()
	defer r.writing.Unlock()
	if err := r.checkItems(uint32(number), changes); err != nil {
		return err
	}
	return r.write(changes)
}

// checkItems returns an error if the changes would give a map more entries than
// the schema allows.
func (r *Replica[M, F]) checkItems(number uint32, changes []state.Change) error {
	f := r.typ.field(number)
	if f.MaxItems == 0 {
		return nil
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	m := r.members[r.self]
	if m == nil {
		return r.tooManyItems(f, len(changes))
	}
	count := m.counts[number]
	for _, ch := range changes {
		if _, exists := m.content(ch.Slot); !exists {
			count++
		}
	}
	return r.tooManyItems(f, count)
}

// tooManyItems returns an error if a map with count entries exceeds the limit
// of its field.
func (r *Replica[M, F]) tooManyItems(f *Field, count int) error {
	if f.MaxItems == 0 || count <= f.MaxItems {
		return nil
	}
	return fmt.Errorf("%w: %s.%s would have %d entries; the limit is %d", ErrInvalid, r.typ.Name, f.Name, count, f.MaxItems)
}

// RemoveEntries removes from a map field the entries whose keys are in m.
// Generated code calls it.
func (r *Replica[M, F]) RemoveEntries(number F, m *M) error {
	var changes []state.Change
	r.typ.Entries(m, uint32(number), func(entry []byte) {
		ch, _ := r.change(uint32(number), entryKey(entry), nil)
		changes = append(changes, ch)
	})
	return r.write(changes)
}

// writeDifference writes the fields and entries that differ between two
// messages.
func (r *Replica[M, F]) writeDifference(before, after *M) error {
	var changes []state.Change
	var failed error
	add := func(f *Field, key string, value []byte) {
		ch, err := r.change(f.Number, key, value)
		if err != nil && failed == nil {
			failed = err
		}
		changes = append(changes, ch)
	}
	for i := range r.typ.Fields {
		f := &r.typ.Fields[i]
		if f.KeyTag == 0 {
			was, is := r.typ.Append(before, nil, f.Number), r.typ.Append(after, nil, f.Number)
			// In a oneof, the field that is set determines the content of the slot.
			if string(was) != string(is) && (len(is) > 0 || !r.isSlotSet(after, f)) {
				add(f, "", is)
			}
			continue
		}
		old, entries, first := map[string]string{}, 0, len(changes)
		r.typ.Entries(before, f.Number, func(entry []byte) { old[entryKey(entry)] = string(entry) })
		r.typ.Entries(after, f.Number, func(entry []byte) {
			entries++
			key := entryKey(entry)
			if was, known := old[key]; !known || was != string(entry) {
				add(f, key, entry)
			}
			delete(old, key)
		})
		if err := r.tooManyItems(f, entries); err != nil && failed == nil {
			failed = err
		}
		written := slices.Clone(changes[first:]) // removals make room for them
		changes = changes[:first]
		r.typ.Entries(before, f.Number, func(entry []byte) {
			if _, isRemoved := old[entryKey(entry)]; isRemoved {
				add(f, entryKey(entry), nil)
			}
		})
		changes = append(changes, written...)
	}
	if failed != nil {
		return failed
	}
	return r.write(changes)
}

// isSlotSet reports whether another field of the same slot is set.
func (r *Replica[M, F]) isSlotSet(m *M, f *Field) bool {
	for i := range r.typ.Fields {
		other := &r.typ.Fields[i]
		if other != f && other.Slot == f.Slot && len(r.typ.Append(m, nil, other.Number)) > 0 {
			return true
		}
	}
	return false
}

// change creates the change of a field or entry. An empty value removes the
// content. The error reports a key or a value that is too large.
func (r *Replica[M, F]) change(number uint32, key string, value []byte) (state.Change, error) {
	f := r.typ.field(number)
	ch := state.Change{
		Slot:  state.Slot{Type: r.id, Field: f.Slot, Key: key},
		Value: value, Deleted: len(value) == 0, Priority: f.Priority, DropAfter: f.DropAfter,
	}
	switch {
	case len(key) > state.MaxKeyBytes:
		return ch, fmt.Errorf("%w: a key of %s.%s has %d bytes; the limit is %d", state.ErrFieldTooLarge, r.typ.Name, f.Name, len(key), state.MaxKeyBytes)
	case f.MaxBytes > 0 && len(value) > f.MaxBytes:
		return ch, fmt.Errorf("%w: %s.%s has %d bytes; the limit is %d", state.ErrFieldTooLarge, r.typ.Name, f.Name, len(value), f.MaxBytes)
	}
	return ch, nil
}

// write passes changes to the host or, without one, to the local store. It refuses
// values that other nodes could not decode.
func (r *Replica[M, F]) write(changes []state.Change) error {
	if len(changes) == 0 {
		return nil
	}
	dense, err := r.measure(changes)
	if err != nil {
		return err
	}
	if len(dense) > 0 {
		r.writingDense.Lock()
		defer r.writingDense.Unlock()
		if err := r.checkDense(changes, dense); err != nil {
			return err
		}
	}
	r.mu.Lock()
	if host := r.host; host != nil {
		r.mu.Unlock()
		return host.Write(changes)
	}
	defer r.mu.Unlock()
	applied, err := r.local.Write(changes, nil)
	for i := range applied {
		r.applyChange(r.self, 0, applied[i])
	}
	return err
}
