package ledger

import (
	"iter"
	"slices"
	"strings"
)

// Snapshot is the read side of a ledger: its entries at one instant, by field and key. It includes entries that have
// expired but are not deleted yet. Ledger.merge derives each snapshot from the previous snapshot, with which it shares most
// memory.
//
// A snapshot is immutable, so any goroutine may read it without a lock. The zero value is empty. Callers must not change
// the slices that it returns.
type Snapshot struct {
	// fields has the fields with entries, sorted. There are few, so a binary search is faster than a map.
	fields  []fieldTree
	entries int
	// expiring counts the entries that have a time of expiry. If it is 0, ExpiredBy needs no scan.
	expiring int
	// resets counts the entries that record the removal of a counter (Entry.IsReset).
	resets int
	// deletedMemory is the total bytes of all entries that the ledger has deleted up to this snapshot.
	deletedMemory int64
	// outdated is closed when the ledger publishes the next snapshot.
	outdated chan struct{}
}

// fieldTree has the entries of a field twice: by the hashes of their keys, and sorted.
type fieldTree struct {
	field Field
	tree
	order *order
	// keys counts the keys that have entries.
	keys int
	// doubtful counts the entries with which a key can lack a value: those that expire, and the resets of counters.
	doubtful int
}

// Outdated returns a channel that is closed when the ledger has a later snapshot.
func (s *Snapshot) Outdated() <-chan struct{} { return s.outdated }

// Len returns the number of entries.
func (s *Snapshot) Len() int { return s.entries }

// Resets returns the number of the entries that are resets of counters.
func (s *Snapshot) Resets() int { return s.resets }

// DeletedMemory returns the total bytes of all entries deleted so far. The difference between two snapshots bounds the
// memory that a holder of the older snapshot keeps from the garbage collector.
func (s *Snapshot) DeletedMemory() int64 { return s.deletedMemory }

// Fields returns the fields that have entries, in their order.
func (s *Snapshot) Fields() (fields []Field) {
	for i := range s.fields {
		fields = append(fields, s.fields[i].field)
	}
	return fields
}

// search returns the index that a field has or would have.
func (s *Snapshot) search(field Field) (from int) {
	for to := len(s.fields); from < to; {
		if middle := int(uint(from+to) / 2); s.fields[middle].field.order() < field.order() {
			from = middle + 1
		} else {
			to = middle
		}
	}
	return from
}

// emptyTree stands for every field without entries. It is never changed.
var emptyTree fieldTree

func (s *Snapshot) tree(field Field) *fieldTree {
	if i := s.search(field); i < len(s.fields) && s.fields[i].field == field {
		return &s.fields[i]
	}
	return &emptyTree
}

// Get returns the entries of a key, sorted by writer. There are several after concurrent writes, and in a counter.
func (s *Snapshot) Get(field Field, key string) []Slot { return s.tree(field).get(key) }

// Keys returns the number of keys in a field. allHaveValues is false if some may have expired, or be counters that were removed.
func (s *Snapshot) Keys(field Field) (count int, allHaveValues bool) {
	t := s.tree(field)
	return t.keys, t.doubtful == 0
}

// All yields the result of Get for each key of a field. The order differs between processes.
func (s *Snapshot) All(field Field) iter.Seq[[]Slot] {
	return func(yield func([]Slot) bool) {
		s.tree(field).leaves(func(slots []Slot) bool {
			for len(slots) > 0 {
				key := firstKey(slots)
				slots = slots[len(key):]
				if !yield(key) {
					return false
				}
			}
			return true
		})
	}
}

// Range selects the keys that begin with Prefix, and are not less than From. The zero value selects all.
type Range struct{ Prefix, From string }

// Contains reports whether r selects a key.
func (r Range) Contains(key string) bool { return key >= r.From && strings.HasPrefix(key, r.Prefix) }

// Ascending yields the result of Get for the keys of a field in a range, in ascending order. Its time is proportional to the
// number of keys that it yields.
func (s *Snapshot) Ascending(field Field, keys Range) iter.Seq[[]Slot] {
	return func(yield func([]Slot) bool) {
		t := s.tree(field)
		var slots []Slot
		t.order.ascend(max(keys.Prefix, keys.From), func(e *Entry) bool {
			if len(slots) > 1 { // e is a further entry of the last key
				slots = slots[1:]
				return true
			}
			slots = t.get(e.Key())
			return keys.Contains(e.Key()) && yield(slots)
		})
	}
}

// ChangedKeys returns the sorted keys of a field whose entries differ between two snapshots of the same ledger. Its time is
// proportional to the number of these keys.
func (s *Snapshot) ChangedKeys(field Field, other *Snapshot) []string {
	keys := s.tree(field).appendChangedKeys(nil, &other.tree(field).tree)
	slices.Sort(keys)
	return keys
}

// ExpiredBy returns the entries that expire at or before millis (since 1970), in any order.
func (s *Snapshot) ExpiredBy(millis int64) (expired []*Entry) {
	if s.expiring == 0 {
		return nil
	}
	for _, t := range s.fields {
		t.leaves(func(slots []Slot) bool {
			for _, slot := range slots {
				if slot.expires != 0 && slot.expires <= millis {
					expired = append(expired, slot.Entry)
				}
			}
			return true
		})
	}
	return expired
}

// with returns the successor of s. The entries in created must be new to s, and the entries in deleted must be in s.
func (s *Snapshot) with(created, deleted []*Entry) *Snapshot {
	next := &Snapshot{
		fields:   slices.Clone(s.fields),
		entries:  s.entries,
		expiring: s.expiring,
		resets:   s.resets,
		outdated: make(chan struct{}),
	}
	next.deletedMemory = s.deletedMemory + int64(MemoryOf(deleted))
	changes := make(map[Field][]Slot)
	note := func(entries []*Entry, step int) {
		for _, e := range entries {
			field := e.Field()
			changes[field] = append(changes[field], Slot{e, hashOf(e.Key())})
			next.entries += step
			if e.expires != 0 {
				next.expiring += step
			}
			if e.IsReset() {
				next.resets += step
			}
		}
	}
	note(created, 1)
	note(deleted, -1)
	for field, slots := range changes {
		if t := s.tree(field); t == &emptyTree {
			next.fields = append(next.fields, t.with(field, slots))
		} else {
			next.fields[s.search(field)] = t.with(field, slots)
		}
	}
	if len(next.fields) > len(s.fields) {
		slices.SortFunc(next.fields, func(a, b fieldTree) int { return a.field.Compare(b.field) })
	}
	next.fields = slices.DeleteFunc(next.fields, func(f fieldTree) bool { return f.isEmpty() })
	return next
}

// with returns a copy of t in which each of the slots is removed if t has it, and added otherwise. It sorts the slots.
func (t *fieldTree) with(field Field, slots []Slot) fieldTree {
	entries := make([]*Entry, len(slots))
	for i, slot := range slots {
		entries[i] = slot.Entry
	}
	slices.SortFunc(entries, compareEntries)
	slices.SortFunc(slots, compareSlots)
	next := fieldTree{field, t.toggle(slots, 0), t.order.toggle(entries), t.keys, t.doubtful}
	for len(slots) > 0 {
		before, after := t.get(slots[0].Key()), next.get(slots[0].Key())
		next.keys += min(len(after), 1) - min(len(before), 1)
		next.doubtful += countDoubtful(after) - countDoubtful(before)
		slots = slots[len(firstKey(slots)):]
	}
	return next
}

func countDoubtful(slots []Slot) (count int) {
	for _, s := range slots {
		if s.expires != 0 || s.IsReset() {
			count++
		}
	}
	return count
}
