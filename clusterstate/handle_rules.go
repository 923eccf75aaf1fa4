package clusterstate

import (
	"cmp"
	"math"
	"reflect"
	"slices"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file has the merge rules. The store keeps all concurrent writes of a key, and each read of a handle
// (handle_field.go) combines them: MERGE_LAST takes the latest, MERGE_MAX and MERGE_MIN the greatest and least, and
// MERGE_SUM adds the subtotals of all processes. A rule depends only on the set of the entries that fit the schema and have
// not expired. So members agree regardless of the order in which the writes arrived.

// reading is the result of a read in a form that == can compare. Watches use it to detect changes.
type reading struct {
	// isPresent is false if the key has no value. The other fields are then zero.
	isPresent bool
	// encoded is the encoded winning value, unless the field is a counter.
	encoded string
	// sum is the value of a counter.
	sum int64
}

// read returns the value of a key. slots has its stored entries, and pending is what an uncommitted Update has done to the
// key, or nil.
func (f *field[V]) read(slots []ledger.Slot, pending *effect, now *lazyClock) (value V, r reading) {
	if pending != nil && pending.replacesEntries {
		slots = nil
	}
	switch {
	case f.isSum:
		r = f.readSum(slots, pending, now)
		return any(r.sum).(V), r
	case pending != nil && pending.isWritten && !now.hasReached(pending.expires):
		value, _ = f.decode(pending.value) // field.set has checked that it decodes
		return value, reading{isPresent: true, encoded: pending.value}
	}
	var best candidate[V]
	for _, s := range slots {
		c := f.candidate(s.Entry, now)
		if c.entry == nil {
			continue
		}
		if best.entry == nil || f.compare(c, best) > 0 {
			best = c
		}
	}
	if best.entry == nil {
		return value, r
	}
	return best.value, reading{isPresent: true, encoded: best.entry.Value()}
}

// ranked returns the values of a key with the winner first, or nil if there are fewer than two.
func (f *field[V]) ranked(slots []ledger.Slot, now *lazyClock) (values []V) {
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

// readSum is read for a counter.
func (f *field[V]) readSum(slots []ledger.Slot, pending *effect, now *lazyClock) (r reading) {
	// Amounts yields each process's subtotal, less the additions that removals have cancelled.
	ledger.Amounts(slots, func(e *ledger.Entry, amount int64) {
		if _, ok := varintOf(e.Value()); ok && !now.hasReached(e.Expires()) && f.shape.accepts(e) {
			r.isPresent = true
			r.sum += amount
		}
	})
	if pending != nil && pending.isWritten {
		r.isPresent = true
		r.sum += pending.amount
	}
	return r
}

// candidate is a value that competes under the merge rule.
type candidate[V any] struct {
	// entry is the stored write, or nil for no candidate.
	entry *ledger.Entry
	// value is its decoded value.
	value V
}

// candidate decodes e. It returns the zero value if e has expired or does not fit the schema.
func (f *field[V]) candidate(e *ledger.Entry, now *lazyClock) candidate[V] {
	if !now.hasReached(e.Expires()) && f.shape.accepts(e) {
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

// compareWrites is the rule MERGE_LAST: it orders writes by their writers' clocks, then by writer ID and sequence number.
func compareWrites(a, b *ledger.Entry) int {
	return cmp.Or(cmp.Compare(a.Stamp(), b.Stamp()), cmp.Compare(a.Writer(), b.Writer()), cmp.Compare(a.Number(), b.Number()))
}

// compareValues is positive if MERGE_MAX or MERGE_MIN prefers a, negative if it prefers b, and 0 for a tie or another rule.
// A message in which the compared field is not set loses under both rules.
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

// rank is an integer, enum or timestamp in one form that MERGE_MAX and MERGE_MIN can compare.
type rank struct {
	// isSet is false if the compared field of a message is not set.
	isSet bool
	// number is the number, or the seconds of a timestamp. Unsigned integers are shifted into the signed range.
	number int64
	// nanos is the nanoseconds of a timestamp, and otherwise 0.
	nanos int32
}

// rank returns what the rule compares in value: its expiry, the field that the option "by" names, or the value itself.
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

// expiryOf converts t to milliseconds since 1970, rounding up so that nothing expires early. Only nil gives 0, which means
// never.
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

// lazyClock reads the cluster time on first use, and then keeps that time. Reading the clock costs more than finding an
// entry, so reads do it only for entries with an expiry.
type lazyClock struct {
	// store supplies the clock. It is nil once millis is set.
	store *Store
	// millis is the time in milliseconds since 1970.
	millis int64
}

// hasReached reports whether the time expires has come. 0 means never.
func (c *lazyClock) hasReached(expires int64) bool { return expires != 0 && expires <= c.read() }

func (c *lazyClock) read() int64 {
	if c.store != nil {
		c.millis = max(c.store.clusterTime().Earliest.UnixMilli(), 1)
		c.store = nil
	}
	return c.millis
}
