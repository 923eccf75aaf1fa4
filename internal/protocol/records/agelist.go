package records

import "slices"

// ageList orders numbered items by age. The items themselves, with numbers from 1, are
// stored elsewhere. Adding and removing an item takes constant time.
//
// The links form a ring. links[0] stands between the newest and the oldest item.
type ageList struct {
	links []ageLink
	// isShared: other lists use the same links. They are copied before a change.
	isShared bool
}

// ageLink contains the numbers of an item's neighbours, or 0 at the end of the list.
type ageLink struct{ newer, older uint32 }

func newAgeList() ageList { return ageList{links: make([]ageLink, 1)} }

// reserve makes room for items with numbers up to highest.
func (l *ageList) reserve(highest int) {
	if missing := highest + 1 - len(l.links); missing > 0 {
		l.unshare()
		l.links = slices.Grow(l.links, missing)[:highest+1]
	}
}

// unshare copies shared links before a change.
func (l *ageList) unshare() {
	if l.isShared {
		l.links, l.isShared = slices.Clone(l.links), false
	}
}

// newest and oldest return the number of the item at an end, or 0 if the list is empty.
func (l *ageList) newest() uint32 { return l.links[0].older }
func (l *ageList) oldest() uint32 { return l.links[0].newer }

// newer and older return the number of a neighbour, or 0 if there is none.
func (l *ageList) newer(number uint32) uint32 { return l.links[number].newer }
func (l *ageList) older(number uint32) uint32 { return l.links[number].older }

// add adds an item, which must not be in the list, as the newest.
func (l *ageList) add(number uint32) {
	l.unshare()
	second := l.newest()
	l.links[number] = ageLink{older: second}
	l.links[second].newer = number
	l.links[0].older = number
}

// remove removes an item, which must be in the list.
func (l *ageList) remove(number uint32) {
	l.unshare()
	link := l.links[number]
	l.links[link.newer].older = link.older
	l.links[link.older].newer = link.newer
}
