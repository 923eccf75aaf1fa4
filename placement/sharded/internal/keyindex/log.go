package keyindex

import (
	"bytes"
	"hash/maphash"
	"iter"
	"math"
	"math/bits"
	"sort"
)

// changeLog is the memory of an Index: a record for each change, in their order, and a hash table that finds the last record
// of a key. It consists of arrays without pointers. A Go map of entries would take more than twice the memory, and
// each garbage collection would visit every key.
type changeLog struct {
	// records has the last change of each key, and earlier ones until compact drops them. Only rebuild changes its capacity.
	records []record
	// keys has the keys of the records, back to back.
	keys []byte
	// slots is a hash table with linear probing. A slot is 0, or has 1 plus the position of a key's last record in the bits of
	// positionMask. Its other bits are from the key's hash, so that a search seldom reads another key. There are more slots than
	// records has capacity, so the table is never full.
	slots []uint32
	// order has the position of any one record of each key, sorted by key. It is nil until it is needed (order.go).
	order []uint32
	// current and removed count the records in these states.
	current, removed int
}

// record is an Entry in a changeLog.
type record struct {
	Version
	change, sum, expires uint64
	// keyEnd is where the key ends in changeLog.keys. It begins where that of the previous record ends.
	keyEnd int
	size   int32
	state  state
}

// state says what has happened to the key of a record since that change.
type state uint8

const (
	stateCurrent  state = iota // nothing
	stateOutdated              // it has a later record
	stateRemoved               // it has left the Index
)

// slotSeed keeps clients from choosing keys that collide. No result depends on it.
var slotSeed = maphash.MakeSeed()

func recordOf(e Entry) record {
	return record{Version: e.Version, change: e.Change, sum: e.Sum, expires: e.Expires, size: int32(min(e.Size, math.MaxInt32))}
}

func newChangeLog(records, keyBytes int) changeLog {
	return changeLog{
		records: make([]record, 0, records),
		keys:    make([]byte, 0, keyBytes),
		slots:   make([]uint32, records+records/2+1),
	}
}

// key returns the key of the record at a position.
func (l *changeLog) key(at int) []byte {
	begin := 0
	if at > 0 {
		begin = l.records[at-1].keyEnd
	}
	return l.keys[begin:l.records[at].keyEnd]
}

func (l *changeLog) positionMask() uint32 { return 1<<bits.Len(uint(cap(l.records))) - 1 }

// positionIn returns the position that a slot has, or -1.
func (l *changeLog) positionIn(slot uint32) int { return int(slot&l.positionMask()) - 1 }

// slot returns the slot of a key, or the free one that it would get. tag has the bits that it takes from the key's hash.
func (l *changeLog) slot(key []byte) (slot *uint32, tag uint32) {
	hash, tagMask := maphash.Bytes(slotSeed, key), ^l.positionMask()
	tag = uint32(hash) & tagMask
	for i := int(hash >> 32 * uint64(len(l.slots)) >> 32); ; i++ {
		if i == len(l.slots) {
			i = 0
		}
		slot = &l.slots[i]
		if *slot == 0 || *slot&tagMask == tag && bytes.Equal(l.key(l.positionIn(*slot)), key) {
			return slot, tag
		}
	}
}

// find returns the position of the current record of a key.
func (l *changeLog) find(key string) (at int, ok bool) {
	if l.current == 0 {
		return 0, false
	}
	slot, _ := l.slot([]byte(key))
	at = l.positionIn(*slot)
	return at, at >= 0 && l.records[at].state == stateCurrent
}

// latestOf is find for the key of the record at a position.
func (l *changeLog) latestOf(at int) (latest int, ok bool) {
	if state := l.records[at].state; state != stateOutdated {
		return at, state == stateCurrent
	}
	return l.find(string(l.key(at)))
}

// firstAfter returns the position of the first record that follows a change.
func (l *changeLog) firstAfter(change uint64) int {
	return sort.Search(len(l.records), func(at int) bool { return l.records[at].change > change })
}

// liveRecordsAfter returns the current records that follow a change, with their positions.
func (l *changeLog) liveRecordsAfter(change uint64) iter.Seq2[int, *record] {
	return func(yield func(int, *record) bool) {
		for at := l.firstAfter(change); at < len(l.records); at++ {
			if r := &l.records[at]; r.state == stateCurrent && !yield(at, r) {
				return
			}
		}
	}
}

// makeRoom makes sure that one more record fits. It can change all positions.
func (l *changeLog) makeRoom() {
	if len(l.records) == cap(l.records) {
		l.rebuild(0)
	}
}

// add appends a record, for which there is room. Its key has no current record.
func (l *changeLog) add(key []byte, r record) {
	l.keys = append(l.keys, key...)
	r.keyEnd = len(l.keys)
	l.records = append(l.records, r)
	at := len(l.records) - 1
	slot, tag := l.slot(l.key(at))
	if *slot == 0 {
		l.noteNewKey(at)
	}
	*slot = tag | uint32(at+1)
	if r.state == stateCurrent {
		l.current++
	}
}

// retire gives a current record another state.
func (l *changeLog) retire(at int, to state) {
	l.records[at].state = to
	l.current--
	if to == stateRemoved {
		l.removed++
	}
}

// compact calls rebuild if that drops about a tenth of the records.
func (l *changeLog) compact(upTo uint64) {
	droppable := max(l.firstAfter(upTo)-l.current, l.removed) // a lower bound
	if droppable > l.current/10+16 {
		l.rebuild(upTo)
	}
}

// rebuild drops the records of removed keys, and the outdated ones up to a change. It leaves room for about a sixth more, so a log
// whose keys are only overwritten is compacted before it is full.
func (l *changeLog) rebuild(upTo uint64) {
	sorted := l.changesInOrder()
	records, keyBytes := 0, 0
	for at := range l.records {
		if l.keeps(at, upTo) {
			records++
			keyBytes += len(l.key(at))
		} else {
			l.records[at].state = stateRemoved
		}
	}
	next, keyBegin := l.emptied(records, keyBytes), 0
	for _, r := range l.records { // next may share the arrays, but never overtakes this loop
		if r.state != stateRemoved {
			next.add(l.keys[keyBegin:r.keyEnd], r)
		}
		keyBegin = r.keyEnd
	}
	next.setOrder(sorted)
	*l = next
}

// emptied returns the log that rebuild fills with a number of records. It has the same arrays if their size is still about right.
func (l *changeLog) emptied(records, keyBytes int) changeLog {
	room := records/6 + min(records, 32) + 1
	keyBytes += room * (keyBytes/max(records, 1) + 1)
	if excess := cap(l.records) - (records + room); max(excess, -excess) > room/4 || cap(l.keys) > 2*keyBytes {
		return newChangeLog(records+room, keyBytes)
	}
	clear(l.slots)
	return changeLog{records: l.records[:0], keys: l.keys[:0], slots: l.slots}
}

func (l *changeLog) keeps(at int, upTo uint64) bool {
	if r := &l.records[at]; r.change <= upTo {
		return r.state == stateCurrent
	}
	_, hasEntry := l.latestOf(at)
	return hasEntry
}
