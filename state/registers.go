package state

import (
	"iter"
	"math"
	"slices"
)

// registerSet contains the registers of a store. It finds them by slot, and ranges over them by version.
//
// A node has a store for each member, and most have a few slots. Such a set is one short list. A map and indexes would
// take several times the memory of its contents.
type registerSet struct {
	// few has the registers, sorted by version and slot, until there are more than maxFew. Then many has them, for good.
	few  []*register
	many *manyRegisters
}

// maxFew is the largest number of registers in a list. Searching it takes about as long as hashing a slot.
const maxFew = 8

type manyRegisters struct {
	bySlot map[Slot]*register
	// indexes are sorted by version. A search in one does not visit the registers of the others.
	indexes [indexCount]versionIndex
}

// indexRange selects the registers whose index is in [first, end).
type indexRange struct{ first, end uint8 }

var (
	allIndexes       = indexRange{0, indexCount}
	confirmedIndexes = indexRange{0, rankCount}
)

// indexOfRank selects the confirmed registers of a priority rank.
func indexOfRank(rank int) indexRange { return indexRange{uint8(rank), uint8(rank) + 1} }

func (x indexRange) has(r *register) bool { return x.first <= r.index && r.index < x.end }

func (s *registerSet) len() int {
	if s.many != nil {
		return len(s.many.bySlot)
	}
	return len(s.few)
}

// hasRank reports whether there is a confirmed register of a priority rank.
func (s *registerSet) hasRank(rank int) bool {
	if s.many != nil {
		return len(s.many.indexes[rank].pages) > 0
	}
	return slices.ContainsFunc(s.few, indexOfRank(rank).has)
}

// get returns the register of a slot, or nil.
func (s *registerSet) get(slot *Slot) *register {
	if s.many != nil {
		return s.many.bySlot[*slot]
	}
	for _, r := range s.few {
		if r.Slot == *slot {
			return r
		}
	}
	return nil
}

// add adds the register of a new slot.
func (s *registerSet) add(r *register) {
	if s.many == nil && len(s.few) == maxFew {
		few := s.few
		s.few, s.many = nil, &manyRegisters{bySlot: make(map[Slot]*register)}
		for _, known := range few {
			s.add(known)
		}
	}
	if s.many != nil {
		s.many.bySlot[r.Slot] = r
	}
	s.link(r)
}

// remove removes a register, which the set must contain.
func (s *registerSet) remove(r *register) {
	s.unlink(r)
	if s.many != nil {
		delete(s.many.bySlot, r.Slot)
	}
}

// unlink takes a register out of the order, so that its version and index can change. link must follow.
func (s *registerSet) unlink(r *register) {
	if s.many != nil {
		s.many.indexes[r.index].remove(r)
		return
	}
	at := slices.Index(s.few, r)
	s.few = slices.Delete(s.few, at, at+1)
}

// link puts a register at the place of its version and index.
func (s *registerSet) link(r *register) {
	if s.many != nil {
		s.many.indexes[r.index].add(r)
		return
	}
	at := len(s.few)
	for at > 0 && (indexEntry{r.Version, r}).precedes(s.few[at-1].Version, &s.few[at-1].Slot) {
		at--
	}
	s.few = slices.Insert(s.few, at, r)
}

// unconfirmUpTo moves the registers up to a version to the index of unconfirmed contents.
func (s *registerSet) unconfirmUpTo(version uint64) {
	for _, r := range s.few {
		if r.Version <= version {
			r.index = unconfirmed
		}
	}
	for rank := 0; rank < rankCount && s.many != nil; rank++ {
		for _, entry := range s.many.indexes[rank].removeUpTo(version) {
			entry.reg.index = unconfirmed
			s.link(entry.reg)
		}
	}
}

// lastConfirmed returns the greatest version of a confirmed register up to a version, or 0.
func (s *registerSet) lastConfirmed(upTo uint64) (version uint64) {
	for _, r := range s.few {
		if r.Version <= upTo && confirmedIndexes.has(r) {
			version = r.Version
		}
	}
	for rank := 0; rank < rankCount && s.many != nil; rank++ {
		index := &s.many.indexes[rank]
		entry, _ := index.previous(index.firstAbove(upTo))
		version = max(version, entry.version)
	}
	return version
}

// all ranges over all registers, in the order of their versions. The set must not change during a loop.
func (s *registerSet) all() iter.Seq[*register] { return s.ascending(allIndexes, 0, math.MaxUint64) }

// ascending ranges over the registers of some indexes with versions in (from, to], in order.
func (s *registerSet) ascending(of indexRange, from, to uint64) iter.Seq[*register] {
	return func(yield func(*register) bool) { s.ascend(of, from, to, yield) }
}

// ascend is the body of ascending. As a method it keeps yield on the stack of the caller.
func (s *registerSet) ascend(of indexRange, from, to uint64, yield func(*register) bool) {
	if s.many != nil {
		ascending(s.many.indexes[of.first:of.end], from, to)(yield)
		return
	}
	for _, r := range s.few {
		if from < r.Version && r.Version <= to && of.has(r) && !yield(r) {
			return
		}
	}
}

// descending ranges over the registers of some indexes above a version, the greatest version first.
func (s *registerSet) descending(of indexRange, above uint64) iter.Seq[*register] {
	return func(yield func(*register) bool) { s.descend(of, above, yield) }
}

func (s *registerSet) descend(of indexRange, above uint64, yield func(*register) bool) {
	if s.many != nil {
		descending(s.many.indexes[of.first:of.end], above)(yield)
		return
	}
	for _, r := range slices.Backward(s.few) {
		if r.Version > above && of.has(r) && !yield(r) {
			return
		}
	}
}

func (s *registerSet) clone() registerSet {
	if s.many == nil {
		few := make([]*register, len(s.few))
		for i, r := range s.few {
			few[i] = new(*r)
		}
		return registerSet{few: few}
	}
	many := &manyRegisters{bySlot: make(map[Slot]*register, len(s.many.bySlot))}
	for i, index := range s.many.indexes {
		many.indexes[i].pages = make([][]indexEntry, len(index.pages))
		for j, page := range index.pages {
			copied := make([]indexEntry, len(page), pageSize)
			for k, entry := range page {
				r := new(*entry.reg)
				copied[k], many.bySlot[r.Slot] = indexEntry{entry.version, r}, r
			}
			many.indexes[i].pages[j] = copied
		}
	}
	return registerSet{many: many}
}
