package state

import (
	"errors"
	"math"
	"slices"
)

// Write applies the owner's changes, all or none. It appends to out the changes
// that differ from the present contents, each with a new version. Removing an
// empty slot changes nothing. If the budget is exceeded, Write first collects
// all tombstones.
//
// Write ignores the versions, offsets and sizes in changes. The store owns
// their values from then on. Only the owner may write to its own store.
func (s *Store) Write(changes []Change, out []Change) ([]Change, error) {
	err := s.checkLimit(changes)
	if errors.Is(err, ErrBudget) && s.CollectTombstones(s.latest) {
		// Without tombstones, nodes that were away receive the whole state again.
		err = s.checkLimit(changes)
	}
	if err != nil {
		return out, err
	}
	if uint64(len(changes)) > math.MaxUint64-s.latest {
		return out, ErrExhausted
	}
	for _, ch := range changes {
		if s.isUnchanged(&ch) {
			continue
		}
		ch.Version, ch.Offset, ch.TotalSize = s.latest+1, 0, 0
		if ch.Deleted {
			ch.Value = nil
		}
		s.put(ch, false)
		s.contiguous = s.latest
		out = append(out, ch)
	}
	return out, nil
}

// isUnchanged reports whether a slot already has the content of ch.
func (s *Store) isUnchanged(ch *Change) bool {
	r := s.registers.get(&ch.Slot)
	switch {
	case r == nil || r.Deleted:
		return ch.Deleted
	case ch.Deleted:
		return false
	}
	return string(r.Value) == string(ch.Value) && r.Priority == ch.Priority && r.DropAfter == ch.DropAfter
}

// checkLimit returns an error if the store would exceed its limit after the
// changes.
func (s *Store) checkLimit(changes []Change) error {
	bytes := s.bytes
	var seen map[Slot]int
	if len(changes) > 1 {
		seen = make(map[Slot]int, len(changes))
	}
	shrinks := true
	for i := range changes {
		ch := &changes[i]
		if len(ch.Key) > MaxKeyBytes {
			return ErrFieldTooLarge
		}
		if ch.Type == outlineType {
			continue
		}
		cost, before := ch.cost(), 0
		if r := s.registers.get(&ch.Slot); r != nil {
			before = r.cost()
		}
		if last, repeated := seen[ch.Slot]; repeated {
			before = last
		}
		if ch.Deleted {
			if before == 0 {
				continue // the slot is empty
			}
			cost -= len(ch.Value)
		}
		if seen != nil {
			seen[ch.Slot] = cost
		}
		shrinks = shrinks && cost <= before
		bytes += cost - before
	}
	if bytes <= s.cfg.Limit || shrinks {
		return nil
	}
	bytes -= s.outlineBytes()
	if bytes > s.cfg.Limit {
		return &BudgetError{Bytes: bytes, Budget: s.cfg.Limit}
	}
	return nil
}

// outlineBytes returns the size of the slots of outlineType, which have a high priority.
func (s *Store) outlineBytes() (bytes int) {
	for r := range s.registers.ascending(indexOfRank(PriorityHigh.rank()), 0, math.MaxUint64) {
		if r.Type == outlineType {
			bytes += r.cost()
		}
	}
	return bytes
}

// CollectTombstones drops the owner's tombstones up to a version and raises the
// GC version accordingly. It counts as a write, so the other nodes drop their
// tombstones too. It reports whether there were any tombstones.
func (s *Store) CollectTombstones(upTo uint64) bool {
	old := s.tombstones(0, upTo)
	if len(old) == 0 || s.latest == math.MaxUint64 {
		return false
	}
	s.gcVersion = old[len(old)-1].Version
	s.dropAll(old, nil)
	s.latest++
	s.contiguous = s.latest
	return true
}

// Replace gives all contents new versions, in the same order. They are greater than above
// and than all versions so far. Tombstones are dropped. The owner calls it when another node
// holds versions or contents that the owner did not write. No node holds the new GC version
// yet, so all nodes replace their contents. Replace reports false if there are too few
// greater versions.
func (s *Store) Replace(above uint64) bool {
	above = max(above, s.latest)
	if contents, _ := s.Len(); math.MaxUint64-above <= uint64(contents) {
		return false
	}
	s.renumber(s.cfg.Generation, above+1)
	return true
}

// StartGeneration moves the owner's state to a new generation. Versions start
// again at 1, in the same order. Tombstones are dropped, because no node holds
// contents of the new generation yet.
func (s *Store) StartGeneration(generation uint64) { s.renumber(generation, 0) }

// renumber gives all contents new versions above a GC version, and drops tombstones.
func (s *Store) renumber(generation, gcVersion uint64) {
	contents := slices.Collect(s.All())
	*s = *NewStore(Config{Owner: s.cfg.Owner, Generation: generation, Limit: s.cfg.Limit})
	s.gcVersion, s.latest = gcVersion, gcVersion
	for _, ch := range contents {
		ch.Version = s.latest + 1
		s.put(ch, false)
	}
	s.contiguous = s.latest
}
