package lawtest

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// This file is the specification against which history.go checks real stores: an observed-remove map that keeps every write
// for ever, with a tombstone flag. It shares no code with the store.

// write is a call of Set or Add. Its address is its identity in all models.
type write struct {
	// key is an index in history.keys.
	key int
	// writer is the ID of the writing member, which breaks ties.
	writer uint64
	// at is that member's clock at the call.
	at time.Time
	// value is the argument of a Set.
	value protoreflect.Value
	// text is value in the form in which reads are compared.
	text string
	// sum is the amount of an Add.
	sum int64
}

// model is the state of a member. It has every write that the member has seen, with true if the write was deleted or
// overwritten.
type model map[*write]bool

// merge adds the writes of other. A write that either side has deleted is deleted.
func (m model) merge(other model) {
	for w, isDeleted := range other {
		if !m[w] {
			m[w] = isDeleted
		}
	}
}

// remove marks all known writes of a key as deleted.
func (m model) remove(key int) {
	for w := range m {
		if w.key == key {
			m[w] = true
		}
	}
}

// set overwrites the key of next, unless the merge rule prefers the key's present value.
func (m model) set(f *field, next *write) {
	if present := m.visible(f, next.key, next.at); len(present) == 0 || f.compareValues(next, present[0]) >= 0 {
		m.remove(next.key)
		m[next] = false
	}
}

// visible returns the writes of a key that are neither deleted nor expired, with the winner first.
func (m model) visible(f *field, key int, now time.Time) []*write {
	isHidden := func(w *write) bool { return m[w] || w.key != key || f.hasExpired(w, now) }
	writes := slices.DeleteFunc(slices.Collect(maps.Keys(m)), isHidden)
	slices.SortFunc(writes, func(a, b *write) int {
		return cmp.Or(f.compareValues(b, a), b.at.Compare(a.at), cmp.Compare(b.writer, a.writer))
	})
	return writes
}

func (f *field) hasExpired(w *write, now time.Time) bool {
	return f.expires != nil && w.value.Message().Has(f.expires) &&
		numberOf(w.value.Message().Get(f.expires)).Cmp(big.NewInt(now.UnixNano())) <= 0
}

// compareValues is positive if MERGE_MAX or MERGE_MIN prefers the value of a, and negative if it prefers b. It is 0 for a
// tie and for other rules. Messages are compared by their field f.by.
func (f *field) compareValues(a, b *write) int {
	sign := map[protoreflect.Name]int{"MERGE_MAX": 1, "MERGE_MIN": -1}[f.merge]
	if sign == 0 {
		return 0
	}
	x, y := a.value, b.value
	if f.by != nil {
		switch hasX, hasY := x.Message().Has(f.by), y.Message().Has(f.by); {
		case f.by == f.expires && hasX && !hasY: // y never expires
			return -sign
		case f.by == f.expires && !hasX && hasY:
			return sign
		case f.by.HasPresence() && hasX && !hasY:
			return 1
		case f.by.HasPresence() && !hasX && hasY:
			return -1
		}
		x, y = x.Message().Get(f.by), y.Message().Get(f.by)
	}
	return sign * numberOf(x).Cmp(numberOf(y))
}

// numberOf returns an integer, the number of an enum, or the nanoseconds of a Timestamp.
func numberOf(v protoreflect.Value) *big.Int {
	switch value := v.Interface().(type) {
	case protoreflect.Message:
		fields := value.Descriptor().Fields()
		n := big.NewInt(value.Get(fields.ByName("seconds")).Int())
		return n.Add(n.Mul(n, big.NewInt(1e9)), big.NewInt(value.Get(fields.ByName("nanos")).Int()))
	case protoreflect.EnumNumber:
		return big.NewInt(int64(value))
	case uint32, uint64:
		return new(big.Int).SetUint64(v.Uint())
	}
	return big.NewInt(v.Int())
}

func compareKeys(a, b protoreflect.Value) int {
	switch a.Interface().(type) {
	case string, bool: // "false" is less than "true"
		return cmp.Compare(a.String(), b.String())
	}
	return numberOf(a).Cmp(numberOf(b))
}
