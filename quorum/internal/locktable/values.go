package locktable

import (
	"cmp"
	"maps"
	"slices"

	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// valuesKey names a set of locks. Unlike the locks, their values outlast all holders.
type valuesKey struct {
	name  string
	width uint32
}

func keyOf(of *quorumv1.Values) valuesKey { return valuesKey{of.Name, of.Width} }

// IsHolder reports whether a value has the present token of its lock. The table then has all writes of earlier holders, and accepts
// no further ones.
func (t *Table) IsHolder(of *quorumv1.Values, v quorumv1.Value) bool {
	return v.Token != 0 && t.Token(of.Name, v.Slot) == v.Token && t.sets[of.Name].width == of.Width
}

// Accepts reports whether a write would change the table.
func (t *Table) Accepts(of *quorumv1.Values, v quorumv1.Value) bool {
	present := t.Value(of, v.Slot)
	return v.Version > 0 && t.IsHolder(of, v) && (present.Token != v.Token || present.Version < v.Version)
}

// Value returns the value of a lock, which is empty before the first write.
func (t *Table) Value(of *quorumv1.Values, slot uint32) quorumv1.Value {
	return t.values[keyOf(of)][slot]
}

// OtherWidth returns the greatest number of locks for which a name has values, or 0 if it has some for the given number.
func (t *Table) OtherWidth(of *quorumv1.Values) (width uint32) {
	if t.values[keyOf(of)] != nil {
		return 0
	}
	for key := range t.values { // the order does not matter
		if key.name == of.Name {
			width = max(width, key.width)
		}
	}
	return width
}

func (t *Table) write(of *quorumv1.Values) {
	for _, v := range of.Values {
		if t.Accepts(of, v) {
			t.setValue(of, v)
		}
	}
}

func (t *Table) setValue(of *quorumv1.Values, v quorumv1.Value) {
	key := keyOf(of)
	if t.values[key] == nil {
		t.values[key] = map[uint32]quorumv1.Value{}
	}
	t.values[key][v.Slot] = v
}

// allValues returns the values in a fixed order.
func (t *Table) allValues() (all []quorumv1.Values) {
	for key, bySlot := range t.values {
		values := slices.SortedFunc(maps.Values(bySlot), func(a, b quorumv1.Value) int { return cmp.Compare(a.Slot, b.Slot) })
		all = append(all, quorumv1.Values{Name: key.name, Width: key.width, Values: values})
	}
	slices.SortFunc(all, func(a, b quorumv1.Values) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Width, b.Width))
	})
	return all
}
