package state

import (
	"iter"
	"math"
	"slices"
	"sort"
)

// register is a slot with its content.
type register struct {
	Change
	hash uint64
	// index is the number of the index that contains the register.
	index uint8
	// isInDelta is true if the delta that is being filled contains the register.
	isInDelta bool
}

// indexEntry is a register with a copy of its version, which keeps searches
// within the memory of a page.
type indexEntry struct {
	version uint64
	reg     *register
}

// precedes reports whether the entry sorts before a version and slot. Slots
// decide between equal versions, which a correct owner never writes.
func (e indexEntry) precedes(version uint64, slot *Slot) bool {
	return e.version < version || e.version == version && e.reg.Slot.Compare(*slot) < 0
}

// versionIndex is a sorted list of registers in pages. To insert or remove a
// register, it performs a binary search and moves the entries of one page. The
// cost does not depend on the order of the versions. A range loop visits the
// registers in the range only.
type versionIndex struct {
	// pages are not empty. Two neighbouring pages contain more than half a page,
	// so that removed registers leave little unused memory.
	pages [][]indexEntry
}

// pageSize is the largest number of entries in a page.
const pageSize = 64

// indexPosition is the position of an entry. The position after the last entry
// is {len(pages), 0}.
type indexPosition struct{ page, at int }

// seek returns the position of the first entry that does not precede version
// and slot.
func (x *versionIndex) seek(version uint64, slot *Slot) indexPosition {
	number := sort.Search(len(x.pages), func(i int) bool { return !x.pages[i][len(x.pages[i])-1].precedes(version, slot) })
	if number == len(x.pages) {
		return indexPosition{number, 0}
	}
	page := x.pages[number] // its last entry does not precede
	return indexPosition{number, sort.Search(len(page)-1, func(i int) bool { return !page[i].precedes(version, slot) })}
}

// firstAbove returns the position of the first entry above a version.
func (x *versionIndex) firstAbove(v uint64) indexPosition {
	if v == math.MaxUint64 {
		return indexPosition{len(x.pages), 0}
	}
	return x.seek(v+1, &Slot{})
}

// at returns the entry at a position. After the last entry it is the zero
// value.
func (x *versionIndex) at(p indexPosition) indexEntry {
	if p.page == len(x.pages) {
		return indexEntry{}
	}
	return x.pages[p.page][p.at]
}

// next returns the position after p.
func (x *versionIndex) next(p indexPosition) indexPosition {
	if p.at+1 < len(x.pages[p.page]) {
		return indexPosition{p.page, p.at + 1}
	}
	return indexPosition{p.page + 1, 0}
}

// previous returns the entry before a position, and its position. Before the
// first entry it returns the zero value.
func (x *versionIndex) previous(p indexPosition) (indexEntry, indexPosition) {
	switch {
	case p.at > 0:
		p.at--
	case p.page > 0:
		p.page--
		p.at = len(x.pages[p.page]) - 1
	default:
		return indexEntry{}, p
	}
	return x.at(p), p
}

func (x *versionIndex) add(r *register) {
	p := x.seek(r.Version, &r.Slot)
	if last := len(x.pages) - 1; p.page > last {
		// An owner's writes are appended and leave full pages behind.
		if last < 0 || len(x.pages[last]) == pageSize {
			x.pages = append(x.pages, []indexEntry{{r.Version, r}})
		} else {
			x.pages[last] = append(x.pages[last], indexEntry{r.Version, r})
		}
		return
	}
	if page := x.pages[p.page]; len(page) == pageSize {
		const half = pageSize / 2
		x.pages = slices.Insert(x.pages, p.page+1, slices.Clone(page[half:]))
		clear(page[half:])
		x.pages[p.page] = page[:half]
		if p.at > half {
			p = indexPosition{p.page + 1, p.at - half}
		}
	}
	x.pages[p.page] = slices.Insert(x.pages[p.page], p.at, indexEntry{r.Version, r})
}

// remove removes a register, which the index must contain.
func (x *versionIndex) remove(r *register) {
	p := x.seek(r.Version, &r.Slot)
	x.pages[p.page] = slices.Delete(x.pages[p.page], p.at, p.at+1)
	if p.page > 0 {
		x.joinPages(p.page - 1)
		p.page = min(p.page, len(x.pages)-1)
	}
	x.joinPages(p.page)
}

// joinPages merges a page with the next one if both fit half a page. It removes
// an empty page.
func (x *versionIndex) joinPages(page int) {
	here := x.pages[page]
	switch {
	case len(here) == 0:
		x.pages = slices.Delete(x.pages, page, page+1)
	case page+1 < len(x.pages) && len(here)+len(x.pages[page+1]) <= pageSize/2:
		x.pages[page] = append(here, x.pages[page+1]...)
		x.pages = slices.Delete(x.pages, page+1, page+2)
	}
}

// removeUpTo removes all entries up to a version and returns them in order.
func (x *versionIndex) removeUpTo(v uint64) []indexEntry {
	p := x.firstAbove(v)
	removed := slices.Concat(x.pages[:p.page]...)
	x.pages = slices.Delete(x.pages, 0, p.page)
	if p.at > 0 {
		removed = append(removed, x.pages[0][:p.at]...)
		x.pages[0] = slices.Delete(x.pages[0], 0, p.at)
		x.joinPages(0)
	}
	return removed
}

// The indexes of a store: confirmed contents by rank, then unconfirmed
// contents.
const (
	unconfirmed = rankCount
	indexCount  = rankCount + 1
)

// ascending ranges over the registers of several indexes with versions in
// (from, to], in order. The indexes must not change during the loop.
func ascending(of []versionIndex, from, to uint64) iter.Seq[*register] {
	return func(yield func(*register) bool) {
		var positions [indexCount]indexPosition
		var heads [indexCount]indexEntry
		for i := range of {
			positions[i] = of[i].firstAbove(from)
			heads[i] = of[i].at(positions[i])
		}
		for {
			first := -1
			for i, head := range heads {
				if head.reg != nil && (first < 0 || head.precedes(heads[first].version, &heads[first].reg.Slot)) {
					first = i
				}
			}
			if first < 0 || heads[first].version > to || !yield(heads[first].reg) {
				return
			}
			positions[first] = of[first].next(positions[first])
			heads[first] = of[first].at(positions[first])
		}
	}
}

// descending ranges over the registers of several indexes above a version, the
// greatest version first.
func descending(of []versionIndex, above uint64) iter.Seq[*register] {
	return func(yield func(*register) bool) {
		var positions [indexCount]indexPosition
		var heads [indexCount]indexEntry
		for i := range of {
			heads[i], positions[i] = of[i].previous(indexPosition{len(of[i].pages), 0})
		}
		for {
			last := -1
			for i, head := range heads {
				if head.reg != nil && (last < 0 || heads[last].precedes(head.version, &head.reg.Slot)) {
					last = i
				}
			}
			if last < 0 || heads[last].version <= above || !yield(heads[last].reg) {
				return
			}
			heads[last], positions[last] = of[last].previous(positions[last])
		}
	}
}
