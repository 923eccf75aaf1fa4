package locktable

import (
	"cmp"
	"maps"
	"slices"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// The holder of a lock can store a value with it, which stays for later holders. A quorumv1.Value names the lock's slot,
// the writer's fencing token, and a version that rises with the writer's writes. Values travel in a batch
// (quorumv1.Values), which gives the name and the width of their locks. Methods that take a batch and a single value use
// only that name and width.

// valuesKey identifies the locks to which values belong.
type valuesKey struct {
	name string
	// width is their number. Each width has its own values, because with another number of shards, a slot stands for
	// other keys.
	width uint32
}

func keyOf(batch *quorumv1.Values) valuesKey { return valuesKey{batch.Name, batch.Width} }

// IsHolder reports whether v has the present token of its lock. If so, the table has all writes of earlier holders, and
// accepts no more from them.
func (t *Table) IsHolder(batch *quorumv1.Values, v quorumv1.Value) bool {
	return v.Token != 0 && t.Token(batch.Name, v.Slot) == v.Token && t.sets[batch.Name].width == batch.Width
}

// Accepts reports whether writing v would change the table: v comes from the present holder, and is newer than the stored
// value. Version 0 marks a read.
func (t *Table) Accepts(batch *quorumv1.Values, v quorumv1.Value) bool {
	present := t.Value(batch, v.Slot)
	isNewer := present.Token != v.Token || present.Version < v.Version
	return v.Version > 0 && t.IsHolder(batch, v) && isNewer
}

// Value returns the value of a lock, which is empty before the first write.
func (t *Table) Value(batch *quorumv1.Values, slot uint32) quorumv1.Value {
	return t.values[keyOf(batch)][slot]
}

// OtherWidth detects a changed number of shards. If the batch's name has values only under other widths, it returns the
// greatest of these widths, and otherwise 0.
func (t *Table) OtherWidth(batch *quorumv1.Values) (width uint32) {
	if t.values[keyOf(batch)] != nil {
		return 0
	}
	for key := range t.values { // the order does not matter
		if key.name == batch.Name {
			width = max(width, key.width)
		}
	}
	return width
}

func (t *Table) write(batch *quorumv1.Values) {
	for _, v := range batch.Values {
		if t.Accepts(batch, v) {
			t.setValue(batch, v)
		}
	}
}

func (t *Table) setValue(batch *quorumv1.Values, v quorumv1.Value) {
	key := keyOf(batch)
	if t.values[key] == nil {
		t.values[key] = map[uint32]quorumv1.Value{}
	}
	t.values[key][v.Slot] = v
}

// AllValues returns the values in a fixed order.
func (t *Table) AllValues() (all []quorumv1.Values) {
	for key, bySlot := range t.values {
		values := slices.SortedFunc(maps.Values(bySlot), func(a, b quorumv1.Value) int { return cmp.Compare(a.Slot, b.Slot) })
		all = append(all, quorumv1.Values{Name: key.name, Width: key.width, Values: values})
	}
	slices.SortFunc(all, func(a, b quorumv1.Values) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Width, b.Width))
	})
	return all
}
