package lawtest

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// write is a call of Set or Add.
type write struct {
	// key is an index in history.keys.
	key    int
	writer uint64
	at     time.Time
	value  protoreflect.Value
	text   string
	// sum is the amount of an Add.
	sum int64
}

// model is the naive state of a member: all writes that it has seen, and whether they have ended.
type model map[*write]bool

func (m model) merge(other model) {
	for w, hasEnded := range other {
		m[w] = m[w] || hasEnded
	}
}

// end ends the writes of a key.
func (m model) end(key int) {
	for w := range m {
		m[w] = m[w] || w.key == key
	}
}

// set ends the writes of the key, unless the best one is better.
func (m model) set(f *field, next *write) {
	if present := m.visible(f, next.key, next.at); len(present) == 0 || f.compareValues(next, present[0]) >= 0 {
		m.end(next.key)
		m[next] = false
	}
}

// visible returns the writes of a key that count at a time, the best first.
func (m model) visible(f *field, key int, now time.Time) []*write {
	writes := slices.DeleteFunc(slices.Collect(maps.Keys(m)), func(w *write) bool { return m[w] || w.key != key || f.hasExpired(w, now) })
	slices.SortFunc(writes, func(a, b *write) int {
		return cmp.Or(f.compareValues(b, a), b.at.Compare(a.at), cmp.Compare(b.writer, a.writer))
	})
	return writes
}

func (f *field) hasExpired(w *write, now time.Time) bool {
	return f.expires != nil && w.value.Message().Has(f.expires) &&
		numberOf(w.value.Message().Get(f.expires)).Cmp(big.NewInt(now.UnixNano())) <= 0
}

// compareValues is positive if the rule prefers the value of a.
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
