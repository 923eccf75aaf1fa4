package diskstore

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"slices"

	"github.com/hearsay-gossip/hearsay/placement"
)

// This file keeps the contents of a write-ahead log in memory. A log can have millions of changes, so they stay in their
// encoded batches (wal.go), and are found through an index without pointers, which costs the garbage collector nothing.

// keyNotePrefix precedes a key in the name that package sharded gives to its note.
const keyNotePrefix = "k"

// recordID identifies a record: a key with its value and its note, or a note that belongs to no key.
type recordID struct {
	// name is the key, or the name of the other note.
	name []byte
	// isOtherNote is true for a note that belongs to no key.
	isOtherNote bool
}

// recordIDOf returns the ID of the record of a change of kindData or kindNote.
func recordIDOf(kind byte, name []byte) recordID {
	if kind == kindData {
		return recordID{name: name}
	}
	key, belongsToKey := bytes.CutPrefix(name, []byte(keyNotePrefix))
	return recordID{name: key, isOtherNote: !belongsToKey}
}

func (s recordID) appendNoteName(b []byte) []byte {
	if !s.isOtherNote {
		b = append(b, keyNotePrefix...)
	}
	return append(b, s.name...)
}

// keyPositions is the number of positions for keys. Those of other notes follow.
const keyPositions = 1 << 30

// position orders the records of the database. ShardOf scales one hash to the number of shards, so the keys of a shard are
// neighbours for any such number.
func (s recordID) position() uint32 {
	position := uint32(placement.ShardOf(s.name, keyPositions))
	if s.isOtherNote {
		position += keyPositions
	}
	return position
}

// change sets the value of a record, its note, or both.
type change struct {
	recordID
	// value is the new value if setsValue is true, with nil for a deletion.
	value     []byte
	setsValue bool
	// note is the new note if setsNote is true, with nil for a deletion.
	note     []byte
	setsNote bool
	// isDamaged replaces value in a migration, for a value that exists but cannot be read.
	isDamaged bool
}

// changeSet has the latest change of each record in a sequence of batches. The zero value is empty.
type changeSet struct {
	// batches has the encoded batches, which never change.
	batches [][]byte
	// index has one entry for each record. Its slot is the hash of the name or, after a collision, the next free number.
	index map[uint32]entry
	// deletions counts the deletions of values and notes in the batches.
	deletions int
}

// entry locates the latest changes of a record's value and note.
type entry struct{ value, note place }

// place locates one change in changeSet.batches. The zero value stands for no change.
type place struct {
	// batch counts from 1.
	batch uint32
	// offset is in bytes.
	offset uint32
}

// maxOffset is the offset at which add splits a batch, so that a place fits for any size.
const maxOffset = 1 << 30

var slotSeed = maphash.MakeSeed()

func (c *changeSet) count() int { return len(c.index) }

// add takes in an encoded batch, which the caller must not change afterwards.
func (c *changeSet) add(batch []byte) error {
	if c.index == nil {
		c.index = map[uint32]entry{}
	}
	c.batches = append(c.batches, batch)
	for rest := batch; len(rest) > 0; {
		offset := len(batch) - len(rest)
		if offset > maxOffset {
			return c.add(rest)
		}
		kind := rest[0]
		about, content, after, ok := cutChange(rest)
		if !ok {
			return errMalformed
		}
		slot, e := c.find(about)
		if here := (place{uint32(len(c.batches)), uint32(offset)}); kind == kindData {
			e.value = here
		} else {
			e.note = here
		}
		c.index[slot] = e
		if content == nil {
			c.deletions++
		}
		rest = after
	}
	return nil
}

// find returns the slot of a record and its entry, or a free slot and the zero entry.
func (c *changeSet) find(s recordID) (slot uint32, e entry) {
	for slot = uint32(maphash.Bytes(slotSeed, s.name)); ; slot++ {
		e, isUsed := c.index[slot]
		if !isUsed {
			return slot, e
		}
		if other := c.subjectAt(e); other.isOtherNote == s.isOtherNote && bytes.Equal(other.name, s.name) {
			return slot, e
		}
	}
}

// latest returns the change of a record, which sets nothing if there is none.
func (c *changeSet) latest(s recordID) change {
	if c.count() == 0 {
		return change{}
	}
	_, e := c.find(s)
	return c.changeAt(e)
}

func (c *changeSet) read(p place) (recordID, []byte) {
	about, content, _, _ := cutChange(c.batches[p.batch-1][p.offset:]) // add has checked it
	return about, content
}

func (c *changeSet) subjectAt(e entry) recordID {
	about, _ := c.read(cmp.Or(e.value, e.note))
	return about
}

func (c *changeSet) changeAt(e entry) change {
	result := change{setsValue: e.value != place{}, setsNote: e.note != place{}}
	if result.setsValue {
		result.recordID, result.value = c.read(e.value)
	}
	if result.setsNote {
		result.recordID, result.note = c.read(e.note)
	}
	return result
}

// indexesInDiskOrder returns the slots of all entries in the order of the records, so that a checkpoint writes each
// page about once.
func (c *changeSet) indexesInDiskOrder() []uint32 {
	pairs := make([]uint64, 0, c.count())
	for slot, e := range c.index {
		pairs = append(pairs, uint64(c.subjectAt(e).position())<<32|uint64(slot))
	}
	slices.Sort(pairs)
	slots := make([]uint32, len(pairs))
	for i, pair := range pairs {
		slots[i] = uint32(pair)
	}
	return slots
}

// slotsByName returns the slots of all entries, ordered by the names of their notes.
func (c *changeSet) slotsByName() []uint32 {
	type named struct {
		name []byte
		slot uint32
	}
	all := make([]named, 0, c.count())
	for slot, e := range c.index {
		all = append(all, named{c.subjectAt(e).appendNoteName(nil), slot})
	}
	slices.SortFunc(all, func(a, b named) int { return bytes.Compare(a.name, b.name) })
	slots := make([]uint32, len(all))
	for i, n := range all {
		slots[i] = n.slot
	}
	return slots
}

func (c *changeSet) atIndex(slot uint32) change { return c.changeAt(c.index[slot]) }

// visitor receives the results of a scan. note is nil if there is none. The value and the note of a record can come in
// separate calls. The slices are valid until the call returns.
type visitor func(s recordID, hasValue bool, note []byte)

// scan visits the values and notes that the changes set, in any order.
func (c *changeSet) scan(visit visitor) {
	for _, e := range c.index {
		latest := c.changeAt(e)
		visit(latest.recordID, latest.value != nil, latest.note)
	}
}

// mask returns a visitor for older data, which passes on only what the changes leave as it is.
func (c *changeSet) mask(visit visitor) visitor {
	return func(s recordID, hasValue bool, note []byte) {
		latest := c.latest(s)
		if latest.setsNote {
			note = nil
		}
		visit(s, hasValue && !latest.setsValue, note)
	}
}
