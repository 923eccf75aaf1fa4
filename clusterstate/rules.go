package clusterstate

import (
	"cmp"
	"math"
	"reflect"
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/wire"
)

// A rule is a function of the set of a key's entries that fit the schema and have not expired. So the order in which they
// have arrived cannot matter.

// reading identifies the result of a read: equal values have equal readings.
type reading struct {
	isPresent bool
	encoded   string
	sum       int64
}

// read returns the value of a key.
func (f *field[V]) read(slots []ledger.Slot, own *effect, now *clock) (value V, r reading) {
	if own != nil && own.endsEntries {
		slots = nil
	}
	switch {
	case f.isSum:
		r = f.readSum(slots, own, now)
		return any(r.sum).(V), r
	case own != nil && own.isWritten && !now.hasReached(own.expires):
		value, _ = f.decode(own.value) // set has decoded it
		return value, reading{isPresent: true, encoded: own.value}
	}
	var best candidate[V]
	for _, s := range slots {
		if c := f.candidate(s.Entry, now); c.entry != nil && (best.entry == nil || f.compare(c, best) > 0) {
			best = c
		}
	}
	if best.entry == nil {
		return value, r
	}
	return best.value, reading{isPresent: true, encoded: best.entry.Value()}
}

// ranked returns the values of a key, the best first, if there are several.
func (f *field[V]) ranked(slots []ledger.Slot, now *clock) (values []V) {
	var all []candidate[V]
	for _, s := range slots {
		if c := f.candidate(s.Entry, now); c.entry != nil {
			all = append(all, c)
		}
	}
	if len(all) < 2 {
		return nil
	}
	slices.SortFunc(all, func(a, b candidate[V]) int { return f.compare(b, a) })
	for _, c := range all {
		values = append(values, c.value)
	}
	return values
}

func (f *field[V]) readSum(slots []ledger.Slot, own *effect, now *clock) (r reading) {
	ledger.Amounts(slots, func(e *ledger.Entry, amount int64) {
		if _, ok := varintOf(e.Value()); ok && !now.hasReached(e.Expires()) && f.shape.reads(e) {
			r.isPresent, r.sum = true, r.sum+amount
		}
	})
	if own != nil && own.isWritten {
		r.isPresent, r.sum = true, r.sum+own.amount
	}
	return r
}

// candidate is an entry with its decoded value.
type candidate[V any] struct {
	entry *ledger.Entry
	value V
}

// candidate decodes an entry. The result has no entry if it does not count.
func (f *field[V]) candidate(e *ledger.Entry, now *clock) candidate[V] {
	if !now.hasReached(e.Expires()) && f.shape.reads(e) {
		if value, err := f.decode(e.Value()); err == nil {
			return candidate[V]{e, value}
		}
	}
	return candidate[V]{}
}

// compare is positive if a wins against b. It is 0 only for the same write.
func (f *field[V]) compare(a, b candidate[V]) int {
	if order := f.compareValues(a.value, b.value); order != 0 {
		return order
	}
	return compareWrites(a.entry, b.entry)
}

// compareWrites is the rule MERGE_LAST.
func compareWrites(a, b *ledger.Entry) int {
	return cmp.Or(cmp.Compare(a.Stamp(), b.Stamp()), cmp.Compare(a.Writer(), b.Writer()), cmp.Compare(a.Number(), b.Number()))
}

// compareValues is positive if a is better than b by MERGE_MAX or MERGE_MIN. A message without its field By is the worst for both.
func (f *field[V]) compareValues(a, b V) int {
	if !f.IsMax && !f.IsMin {
		return 0
	}
	x, y := f.rank(a), f.rank(b)
	switch {
	case x.isSet != y.isSet && x.isSet:
		return 1
	case x.isSet != y.isSet:
		return -1
	case f.IsMin:
		x, y = y, x
	}
	return cmp.Or(cmp.Compare(x.number, y.number), cmp.Compare(x.nanos, y.nanos))
}

// rank is the place of an integer, an enum or a timestamp in the order of its type.
type rank struct {
	isSet  bool
	number int64
	nanos  int32
}

func (f *field[V]) rank(value V) rank {
	switch {
	case f.IsByExpiry && f.Expires(value) == nil:
		return rank{true, math.MaxInt64, math.MaxInt32}
	case f.IsByExpiry:
		return rankOf(f.Expires(value))
	case f.By != nil:
		return rankOf(f.By(value))
	}
	return rankOf(value)
}

func rankOf(value any) rank {
	if t, ok := value.(*wire.Timestamp); ok && t != nil {
		return rank{true, t.Seconds, t.Nanos}
	}
	switch v := reflect.ValueOf(value); {
	case v.CanInt():
		return rank{isSet: true, number: v.Int()}
	case v.CanUint():
		return rank{isSet: true, number: int64(v.Uint() ^ signBit)}
	}
	return rank{}
}

// expiryOf converts a timestamp to the expiry of an entry, which is never earlier. 0 means never.
func expiryOf(t *wire.Timestamp) int64 {
	if t == nil {
		return 0
	}
	const farSeconds = math.MaxInt64 / 2000 // milliseconds do not overflow
	millis := min(max(t.Seconds, -farSeconds), farSeconds)*1000 + int64(t.Nanos/1e6)
	if t.Nanos%1e6 > 0 {
		millis++
	}
	return max(millis, 1)
}

// clock is the reader's wall clock at one instant. That takes longer to get than an entry, so it is read only for an expiry.
type clock struct {
	// store is nil once millis is known.
	store  *Store
	millis int64
}

// hasReached reports whether an expiry has come.
func (c *clock) hasReached(expires int64) bool { return expires != 0 && expires <= c.read() }

func (c *clock) read() int64 {
	if c.store != nil {
		c.store, c.millis = nil, max(c.store.node.Now().UnixMilli(), 1)
	}
	return c.millis
}
