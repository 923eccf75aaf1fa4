package records

import "slices"

// entryIndex finds the number of an entry by a 32-bit tag, which is a hash of its node ID
// or key. It is a hash table with open addressing and linear probing (Knuth, section 6.4,
// algorithms L and R). A slot takes 8 bytes, and at least a quarter of the slots are free.
// That is a third of the memory of a map of pointers. Most searches look at one entry,
// because the slots contain the tags.
//
// An attacker that can add members could choose node IDs with colliding tags. The hash
// therefore has a secret seed. No code iterates over the slots, so the seed has no effect on
// results.
type entryIndex struct {
	seed  uint64
	slots []entrySlot
	count int
	// isShared: other indexes use the same slots. They are copied before a change.
	isShared bool
}

// entrySlot is free if its number is 0.
type entrySlot struct{ tag, number uint32 }

const minSlots = 16

// newEntryIndex returns an empty index. It hashes the seed first, because with a few seeds,
// such as 0, hashWords would return the same tag for all keys.
func newEntryIndex(seed uint64) entryIndex {
	return entryIndex{seed: hashWords(hashK1, seed, 0), slots: make([]entrySlot, minSlots)}
}

// tagOf returns the tag of a key, and tagOfID that of a node ID.
func (x *entryIndex) tagOf(key uint64) uint32  { return uint32(hashWords(x.seed, key, 0)) }
func (x *entryIndex) tagOfID(id string) uint32 { return uint32(hashBytes(x.seed, id)) }

// home returns the slot at which the search for a tag starts. It ends at a free slot.
func (x *entryIndex) home(tag uint32) int { return int(tag) & (len(x.slots) - 1) }

// next returns the slot after i.
func (x *entryIndex) next(i int) int { return (i + 1) & (len(x.slots) - 1) }

// add adds an entry, which must not be in the index.
func (x *entryIndex) add(tag, number uint32) {
	x.unshare()
	if 4*(x.count+1) > 3*len(x.slots) {
		x.grow()
	}
	i := x.home(tag)
	for x.slots[i].number != 0 {
		i = x.next(i)
	}
	x.slots[i] = entrySlot{tag, number}
	x.count++
}

// unshare copies shared slots before a change.
func (x *entryIndex) unshare() {
	if x.isShared {
		x.slots, x.isShared = slices.Clone(x.slots), false
	}
}

func (x *entryIndex) grow() {
	old := x.slots
	x.slots, x.count = make([]entrySlot, 2*len(old)), 0
	for _, s := range old {
		if s.number != 0 {
			x.add(s.tag, s.number)
		}
	}
}

// remove removes an entry, which must be in the index. It moves later entries back if the
// free slot would end the search for them.
func (x *entryIndex) remove(tag, number uint32) {
	x.unshare()
	i := x.home(tag)
	for x.slots[i].number != number {
		i = x.next(i)
	}
	for j := x.next(i); x.slots[j].number != 0; j = x.next(j) {
		// The entry at j can move to i unless its home is between them.
		if home := x.home(x.slots[j].tag); (j-home)&(len(x.slots)-1) >= (j-i)&(len(x.slots)-1) {
			x.slots[i] = x.slots[j]
			i = j
		}
	}
	x.slots[i] = entrySlot{}
	x.count--
}

// Lookup returns the entry of a key, or nil.
func (t *Table) Lookup(key uint64) *Entry {
	x := &t.byKey
	tag := x.tagOf(key)
	for i := x.home(tag); x.slots[i].number != 0; i = x.next(i) {
		if x.slots[i].tag == tag {
			if e := t.entryAt(x.slots[i].number); e.key == key {
				return e
			}
		}
	}
	return nil
}

// LookupID returns the entry of a node ID, or nil.
func (t *Table) LookupID(id string) *Entry {
	x := &t.byID
	tag := x.tagOfID(id)
	for i := x.home(tag); x.slots[i].number != 0; i = x.next(i) {
		if x.slots[i].tag == tag {
			if e := t.entryAt(x.slots[i].number); e.id == id {
				return e
			}
		}
	}
	return nil
}

func (t *Table) addToIndexes(e *Entry) {
	t.byID.add(t.byID.tagOfID(e.id), e.number)
	t.byKey.add(t.byKey.tagOf(e.key), e.number)
}

func (t *Table) removeFromIndexes(e *Entry) {
	t.byID.remove(t.byID.tagOfID(e.id), e.number)
	t.byKey.remove(t.byKey.tagOf(e.key), e.number)
}
