package state

import "slices"

// Result reports the effect of a delta on the store.
type Result struct {
	// Advanced is true if the contiguous version has risen, or a chunk of a large
	// value was added.
	Advanced bool
	// Restarted is true if the contiguous version was reset to 0, because the
	// delta has a greater GC version.
	Restarted bool
	// Refused counts the changes that exceed the store's limit or are invalid.
	Refused int
	// ExceedsLimit is true if a change exceeds the store's limit.
	ExceedsLimit bool
}

// refuse counts a change that exceeds the limit.
func (r *Result) refuse() {
	r.Refused++
	r.ExceedsLimit = true
}

// Apply merges a delta of the store's owner and generation. It appends to out
// each content that has changed; a removed slot has Deleted set. Deltas may
// arrive in any order and any number of times.
//
// The store copies values out of the delta and shares its keys. The store owns
// the appended changes.
func (s *Store) Apply(d *Delta, out []Change) ([]Change, Result) {
	var result Result
	if d.GCVersion > s.gcVersion {
		result.Restarted = s.raiseGCVersion(d.GCVersion)
	}
	// A sender with a lower GC version may still hold slots that were removed.
	isAuthoritative := s.contiguous >= s.gcVersion || d.GCVersion >= s.gcVersion
	isComplete := true
	for i := range d.Changes {
		ch := d.Changes[i]
		inRange := ch.Version > d.From && ch.Version <= d.To
		switch {
		case ch.Version == 0 || len(ch.Key) > MaxKeyBytes:
			isComplete = isComplete && !inRange
			result.Refused++
			continue
		case ch.Version <= s.gcVersion && (s.contiguous >= s.gcVersion || !isAuthoritative) && s.registers.get(&ch.Slot) == nil:
			continue // the slot was removed, and its tombstone collected
		case ch.TotalSize > 0:
			if isAuthoritative && s.confirm(&ch) {
				continue
			}
			complete := s.addChunk(d, &ch, &result)
			if complete == nil {
				isComplete = isComplete && (!inRange || s.hasVersion(&ch))
				continue
			}
			ch = *complete
		}
		isVisible, fits := s.merge(&ch, isAuthoritative)
		if !fits {
			isComplete = isComplete && !inRange
			result.refuse()
		}
		if isVisible {
			out = append(out, ch)
		}
	}
	s.latest = max(s.latest, d.To)
	if isComplete && isAuthoritative && d.From < d.To && d.To > s.contiguous {
		before := s.contiguous
		s.markApplied(d.From, d.To)
		result.Advanced = result.Advanced || s.contiguous > before
		if before < s.gcVersion && s.contiguous >= s.gcVersion {
			out = s.dropUnconfirmed(out)
		}
	}
	return out, result
}

// confirm marks a content as confirmed if it has the version of ch. It reports
// whether the content was unconfirmed.
func (s *Store) confirm(ch *Change) bool {
	r := s.registers.get(&ch.Slot)
	if r == nil || r.index != unconfirmed || r.Version != ch.Version {
		return false
	}
	s.registers.unlink(r)
	r.index = uint8(r.Priority.rank())
	s.registers.link(r)
	return true
}

// hasVersion reports whether the slot has the version of ch or a later one.
func (s *Store) hasVersion(ch *Change) bool {
	r := s.registers.get(&ch.Slot)
	return r != nil && r.Version >= ch.Version
}

// merge stores a change if it is greater than the content of its slot. It
// reports whether the visible content has changed, and whether the change fits
// the limit.
func (s *Store) merge(ch *Change, isAuthoritative bool) (isVisible, fits bool) {
	r := s.registers.get(&ch.Slot)
	before := 0
	if r != nil {
		if d := r.compare(ch); d >= 0 {
			if d == 0 && isAuthoritative {
				s.confirm(ch)
			}
			return false, true
		}
		before = r.cost()
	}
	if ch.Deleted {
		ch.Value = nil
	}
	if growth := ch.cost() - before; growth > 0 && s.Bytes()+growth > s.cfg.Limit {
		if s.bytes+growth > s.cfg.Limit {
			return false, false
		}
		s.partial = nil // makes room; its chunks are requested again
	}
	wasEmpty := r == nil || r.Deleted
	if ch.Deleted && ch.Version <= s.gcVersion && s.contiguous >= s.gcVersion {
		s.drop(r) // this tombstone has been collected
		return !wasEmpty, true
	}
	ch.Value = slices.Clone(ch.Value)
	s.put(*ch, !isAuthoritative && ch.Version <= s.gcVersion)
	return !(wasEmpty && ch.Deleted), true
}
