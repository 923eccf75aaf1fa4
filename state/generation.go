package state

import (
	"math"
	"slices"
)

// CanContinue reports whether the owner's state can keep its versions in the next generation of the same
// run. An empty store has none to keep, and after the first half of all versions they begin again at 1.
func (s *Store) CanContinue() bool { return s.latest > 0 && s.latest <= math.MaxUint64/2 }

// Exceeds reports whether the store has versions above one that its owner has reached. Another node has
// then invented them.
func (s *Store) Exceeds(version uint64) bool {
	if max(s.contiguous, s.gcVersion) > version {
		return true
	}
	for range s.registers.ascending(allIndexes, version, math.MaxUint64) {
		return true
	}
	return false
}

// Continue moves the state to another generation of the same run of its owner, in which the versions go
// on. Everything above version is dropped: the owner had not written it when the generation began. A
// store with a greater GC version cannot continue.
func (s *Store) Continue(generation, version uint64) {
	s.dropAll(slices.Collect(s.registers.ascending(allIndexes, version, math.MaxUint64)), nil)
	s.cfg.Generation, s.latest, s.appliedRanges = generation, version, nil
	s.contiguous = min(s.contiguous, version)
}

// Restarts reports whether Apply would make the confirmed contents unconfirmed, because of the delta's
// GC version. The store then needs the whole state again.
func (s *Store) Restarts(d *Delta) bool {
	return s.contiguous >= s.gcVersion && s.contiguous < d.GCVersion
}

// Clone returns a copy that later changes of s do not affect. Keys and values are shared.
func (s *Store) Clone() *Store {
	c := *s
	c.registers, c.appliedRanges, c.partial = s.registers.clone(), slices.Clone(s.appliedRanges), nil
	return &c
}
