package ledger

import (
	"iter"
	"maps"
	"slices"
)

// Snapshot has the live entries of a ledger at one instant, also those that have expired. It is immutable, so any
// goroutine may read it without a lock. The zero value is empty. Callers must not change the slices that it returns.
type Snapshot struct {
	fields map[Field]*tree
	// entries counts all entries, and expiring those with a time of expiry.
	entries, expiring int
	outdated          chan struct{}
}

// Outdated returns a channel that is closed when the ledger has a later snapshot.
func (s *Snapshot) Outdated() <-chan struct{} { return s.outdated }

// Len returns the number of entries.
func (s *Snapshot) Len() int { return s.entries }

// Fields returns the fields that have entries, in their order.
func (s *Snapshot) Fields() []Field { return slices.SortedFunc(maps.Keys(s.fields), Field.Compare) }

var emptyTree tree

func (s *Snapshot) tree(field Field) *tree {
	if t := s.fields[field]; t != nil {
		return t
	}
	return &emptyTree
}

// Get returns the entries of a key, sorted by writer. There are several after concurrent writes, and in a counter.
func (s *Snapshot) Get(field Field, key string) []Slot { return s.tree(field).get(key) }

// All yields the result of Get for each key of a field. The order differs between processes.
func (s *Snapshot) All(field Field) iter.Seq[[]Slot] {
	return func(yield func([]Slot) bool) {
		s.tree(field).leaves(func(slots []Slot) bool {
			for len(slots) > 0 {
				key := firstKey(slots)
				if slots = slots[len(key):]; !yield(key) {
					return false
				}
			}
			return true
		})
	}
}

// ChangedKeys returns the sorted keys of a field that have other entries than in another snapshot of the same ledger. It
// takes time in proportion to their number.
func (s *Snapshot) ChangedKeys(field Field, other *Snapshot) []string {
	keys := s.tree(field).appendChangedKeys(nil, other.tree(field))
	slices.Sort(keys)
	return keys
}

// ExpiredBy returns the entries that have expired at a time or before it, in any order.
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

// with returns a snapshot with some further entries, and without some that it has.
func (s *Snapshot) with(born, dead []*Entry) *Snapshot {
	next := &Snapshot{fields: make(map[Field]*tree, len(s.fields)), entries: s.entries, expiring: s.expiring, outdated: make(chan struct{})}
	maps.Copy(next.fields, s.fields)
	changes := make(map[Field][]Slot)
	note := func(entries []*Entry, step int) {
		for _, e := range entries {
			field := e.Field()
			changes[field] = append(changes[field], Slot{e, hashOf(e.Key())})
			if next.entries += step; e.expires != 0 {
				next.expiring += step
			}
		}
	}
	note(born, 1)
	note(dead, -1)
	for field, slots := range changes {
		slices.SortFunc(slots, compareSlots)
		if t := s.tree(field).toggle(slots, 0); t.isEmpty() {
			delete(next.fields, field)
		} else {
			next.fields[field] = &t
		}
	}
	return next
}
