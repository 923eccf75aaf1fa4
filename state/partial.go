package state

import "slices"

// partialValue is a large value that arrives in chunks. A store assembles one
// such value at a time, the one with the lowest version above the contiguous
// version.
type partialValue struct {
	// change contains the value up to the first gap.
	change    Change
	totalSize uint32
	// outOfOrder are chunks behind the gap, sorted by offset.
	outOfOrder []Change
}

// noPartialValue is never modified.
var noPartialValue partialValue

// assembling returns the value that arrives in chunks, for reading. It is empty if there is none.
func (s *Store) assembling() *partialValue {
	if s.partial == nil {
		return &noPartialValue
	}
	return s.partial
}

// bytes returns the size that counts against the limit.
func (p *partialValue) bytes() int {
	bytes := len(p.change.Value)
	for i := range p.outOfOrder {
		bytes += len(p.outOfOrder[i].Value)
	}
	return bytes
}

// maxOutOfOrder is the largest number of chunks behind a gap.
const maxOutOfOrder = 32

// addChunk adds a chunk of a value, received in d. It returns the complete
// change when no chunk is missing, else nil. Memory grows with the received
// chunks, not with the announced size, and counts against the limit.
func (s *Store) addChunk(d *Delta, ch *Change, result *Result) (complete *Change) {
	p := s.assembling()
	end := uint64(ch.Offset) + uint64(len(ch.Value))
	if s.hasVersion(ch) || ch.Version <= s.contiguous || ch.Deleted || len(ch.Value) == 0 || end > uint64(ch.TotalSize) {
		return nil
	}
	if int64(ch.TotalSize) > int64(s.cfg.Limit) {
		result.refuse()
		return nil
	}
	if p.change.Slot != ch.Slot || p.change.Version != ch.Version || p.totalSize != ch.TotalSize {
		if p.totalSize != 0 && p.change.Version < ch.Version && !p.isObsolete(d, ch) {
			return nil // the lower version is assembled first
		}
		p = &partialValue{change: *ch, totalSize: ch.TotalSize}
		p.change.Value, p.change.Offset, p.change.TotalSize = nil, 0, 0
		s.partial = p
	}
	if s.Bytes()+len(ch.Value) > s.cfg.Limit {
		result.refuse()
		return nil
	}
	if int(ch.Offset) > len(p.change.Value) {
		p.keepOutOfOrder(ch)
		return nil
	}
	result.Advanced = p.appendChunk(ch) || result.Advanced
	for len(p.outOfOrder) > 0 && int(p.outOfOrder[0].Offset) <= len(p.change.Value) {
		p.appendChunk(&p.outOfOrder[0])
		p.outOfOrder = slices.Delete(p.outOfOrder, 0, 1)
	}
	if len(p.change.Value) < int(p.totalSize) {
		return nil
	}
	s.partial = nil
	return &p.change
}

// isObsolete reports whether the missing chunks will never arrive. Either the
// slot has a later content, or d covers the version and does not contain it.
// Without this check, a value that was overwritten during its transfer would
// block all later values.
func (p *partialValue) isObsolete(d *Delta, ch *Change) bool {
	return p.change.Slot == ch.Slot || d.From < p.change.Version && p.change.Version <= d.To
}

// appendChunk appends the new bytes of a chunk that begins at or before the
// gap. It reports whether there were any.
func (p *partialValue) appendChunk(ch *Change) bool {
	known := len(p.change.Value) - int(ch.Offset)
	if known >= len(ch.Value) {
		return false
	}
	p.change.Value = append(p.change.Value, ch.Value[known:]...)
	return true
}

// keepOutOfOrder keeps a chunk behind a gap. If there are too many, the chunk
// with the greatest offset is dropped.
func (p *partialValue) keepOutOfOrder(ch *Change) {
	at, known := slices.BinarySearchFunc(p.outOfOrder, ch.Offset, func(l Change, offset uint32) int {
		return int(int64(l.Offset) - int64(offset))
	})
	if known {
		return
	}
	if len(p.outOfOrder) == maxOutOfOrder {
		if at == maxOutOfOrder {
			return
		}
		p.outOfOrder = p.outOfOrder[:maxOutOfOrder-1]
	}
	kept := *ch
	kept.Value = slices.Clone(ch.Value)
	p.outOfOrder = slices.Insert(p.outOfOrder, at, kept)
}
