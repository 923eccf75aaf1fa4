package keyindex

import (
	"bytes"
	"slices"
)

// This file keeps the keys of a changeLog sorted, from the first time that somebody asks for their order.

// LeastKeys returns the count smallest keys that are not less than from, in order. It costs what it returns, except that the
// first call sorts all keys.
func (e *Index) LeastKeys(from string, count int) (least []string) {
	l := &e.log
	if l.order == nil {
		l.sort()
	}
	for _, at := range l.order[l.rankOf([]byte(from)):] {
		if len(least) == count {
			break
		}
		if key := string(l.key(int(at))); l.records[at].state == stateCurrent || e.Has(key) {
			least = append(least, key)
		}
	}
	return least
}

// sort fills order. The hash table has one record of each key.
func (l *changeLog) sort() {
	l.order = make([]uint32, 0, l.current+l.removed)
	for _, slot := range l.slots {
		if slot != 0 {
			l.order = append(l.order, uint32(l.positionIn(slot)))
		}
	}
	slices.SortFunc(l.order, func(a, b uint32) int { return bytes.Compare(l.key(int(a)), l.key(int(b))) })
}

// rankOf returns the number of keys in order that are less than a key.
func (l *changeLog) rankOf(key []byte) int {
	rank, _ := slices.BinarySearchFunc(l.order, key, func(at uint32, key []byte) int { return bytes.Compare(l.key(int(at)), key) })
	return rank
}

// noteNewKey adds the first record of a key to order.
func (l *changeLog) noteNewKey(at int) {
	if l.order != nil {
		l.order = slices.Insert(l.order, l.rankOf(l.key(at)), uint32(at))
	}
}

// changesInOrder returns the last change of each key that has an entry, sorted by key. Unlike positions, they outlast a rebuild.
// The result is nil if order is.
func (l *changeLog) changesInOrder() []uint64 {
	if l.order == nil {
		return nil
	}
	changes := make([]uint64, 0, l.current)
	for _, at := range l.order {
		if latest, hasEntry := l.find(string(l.key(int(at)))); hasEntry {
			changes = append(changes, l.records[latest].change)
		}
	}
	return changes
}

// setOrder fills order from a result of changesInOrder.
func (l *changeLog) setOrder(changes []uint64) {
	if changes == nil {
		return
	}
	l.order = make([]uint32, len(changes))
	for i, change := range changes {
		l.order[i] = uint32(l.firstAfter(change - 1))
	}
}
