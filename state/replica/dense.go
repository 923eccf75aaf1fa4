package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/data/decoding"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

// A value is dense if Type.Apply refuses it with wire.TightLimits. The replica decodes it without
// Type.Apply.

// denseValues is the account of one member's dense values. Together they have wire.DefaultMemory.
type denseValues struct {
	// shown has the memory of each value in the member's message, and total their sum.
	shown map[state.Slot]int
	total int
	// waiting has the memory of each value that does not fit. A value can arrive before the change that made room for it.
	waiting map[state.Slot]int
}

// neverFits is the memory of a value that cannot be decoded.
const neverFits = wire.DefaultMemory + 1

func (d *denseValues) fits(memory int) bool { return d.total+memory <= wire.DefaultMemory }

func (d *denseValues) remove(slot state.Slot) {
	d.total -= d.shown[slot]
	delete(d.shown, slot)
	delete(d.waiting, slot)
}

// errWaiting means that a dense value is not in the member's message, but in denseValues.waiting.
var errWaiting = errors.New("replica: the value waits for memory")

// decode applies a change to a member's message, within the member's memory. After an error the slot is undefined.
func (r *Replica[M, F]) decode(m *member[M], ch *state.Change) error {
	m.dense.remove(ch.Slot)
	m.decoded += int64(wire.TightLimits(len(ch.Value)).Memory)
	if err := r.typ.Apply(m.message, ch); ch.Deleted || !errors.Is(err, wire.ErrLimit) {
		return err
	}
	if m.dense.shown == nil {
		m.dense.shown, m.dense.waiting = map[state.Slot]int{}, map[state.Slot]int{}
	}
	memory, err := decoding.Merge(new(M), ch.Value)
	if err != nil {
		memory = neverFits
	}
	if !m.dense.fits(memory) {
		m.dense.waiting[ch.Slot] = memory
		return errWaiting
	}
	m.decoded += int64(memory)
	if err := r.typ.applyDense(m.message, ch); err != nil {
		return err // a map is at its max_items
	}
	m.dense.shown[ch.Slot], m.dense.total = memory, m.dense.total+memory
	return nil
}

// applyDense applies a change after Apply has refused it.
func (t *Type[M]) applyDense(m *M, ch *state.Change) error {
	if err := t.Apply(m, &state.Change{Slot: ch.Slot}); err != nil { // clears what Apply has left in the field
		return err
	}
	_, err := decoding.Merge(m, ch.Value)
	return err
}

// showWaiting shows the waiting values that fit now.
func (r *Replica[M, F]) showWaiting(id string, m *member[M]) {
	for _, slot := range slices.SortedFunc(maps.Keys(m.dense.waiting), state.Slot.Compare) {
		if m.dense.fits(m.dense.waiting[slot]) {
			ch, _ := m.content(slot)
			r.show(id, m, ch, false)
		}
	}
}

// measure returns the memory of each dense value in changes of this node. The error reports a value that no node
// can decode.
func (r *Replica[M, F]) measure(changes []state.Change) (dense map[state.Slot]int, err error) {
	for i := range changes {
		ch := &changes[i]
		if ch.Deleted {
			continue
		}
		if err = r.typ.Apply(new(M), ch); errors.Is(err, wire.ErrLimit) {
			if dense == nil {
				dense = map[state.Slot]int{}
			}
			dense[ch.Slot], err = decoding.Merge(new(M), ch.Value)
		}
		if err != nil {
			return nil, r.invalid(ch, err)
		}
	}
	return dense, nil
}

// checkDense returns an error if a member could not decode the dense values of this node after the changes.
func (r *Replica[M, F]) checkDense(changes []state.Change, dense map[state.Slot]int) error {
	r.mu.RLock()
	var own denseValues
	if m := r.members[r.self]; m != nil {
		own = m.dense
	}
	total := int64(own.total)
	for _, ch := range changes {
		total += int64(dense[ch.Slot] - own.shown[ch.Slot])
	}
	r.mu.RUnlock()
	if total > wire.DefaultMemory {
		first := &changes[slices.IndexFunc(changes, func(ch state.Change) bool { return dense[ch.Slot] > 0 })]
		return r.invalid(first, fmt.Errorf("%w: with the other dense values of this node it needs more than %d MiB of memory; remove some, or use fewer elements",
			wire.ErrLimit, wire.DefaultMemory>>20))
	}
	return nil
}

// invalid returns ErrInvalid with the field of a change and the reason.
func (r *Replica[M, F]) invalid(ch *state.Change, reason error) error {
	f := r.typ.field(ch.Field)
	if tag, _ := wire.Tag(ch.Value, 0); r.typ.ofSlot(uint32(tag>>3)) != nil {
		f = r.typ.field(uint32(tag >> 3)) // the slot of a oneof contains the field that is set
	}
	return fmt.Errorf("%w: %s.%s: %w", ErrInvalid, r.typ.Name, f.Name, errortext.Cause(reason))
}
