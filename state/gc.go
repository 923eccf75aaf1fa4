package state

// raiseGCVersion adopts a greater GC version. It reports whether the store must
// be synchronised again from version 0. That is the case if the contiguous
// version is lower: removals up to the GC version are then unknown, and all
// contents up to it are unconfirmed.
//
// A hostile owner can raise its GC version with each datagram. The cost depends
// on the slots between the two GC versions, or on those confirmed since the
// last reset. It does not depend on the size of the store.
func (s *Store) raiseGCVersion(version uint64) bool {
	before := s.gcVersion
	s.gcVersion = version
	s.latest = max(s.latest, version)
	if s.contiguous >= version {
		s.dropAll(s.tombstones(before, version), nil) // those up to the previous GC version are already gone
		return false
	}
	s.resetContiguous()
	return true
}

// tombstones returns the tombstones with versions in (from, to], in order.
func (s *Store) tombstones(from, to uint64) (found []*register) {
	if s.tombstoneCount == 0 {
		return nil
	}
	for r := range s.registers.ascending(allIndexes, from, to) {
		if r.Deleted {
			found = append(found, r)
		}
	}
	return found
}

// resetContiguous sets the contiguous version to 0 and marks all contents up to
// the GC version as unconfirmed.
func (s *Store) resetContiguous() {
	s.contiguous, s.appliedRanges, s.partial = 0, nil, nil
	s.registers.unconfirmUpTo(s.gcVersion)
}

// dropUnconfirmed drops unconfirmed contents and tombstones when the contiguous
// version reaches the GC version.
func (s *Store) dropUnconfirmed(out []Change) []Change {
	var gone []*register
	for r := range s.registers.ascending(allIndexes, 0, s.gcVersion) {
		if r.Deleted || r.index == unconfirmed {
			gone = append(gone, r)
		}
	}
	return s.dropAll(gone, out)
}
