package records

// entryBatch is the number of entries that are allocated together. They fill 4 KiB.
const entryBatch = 46

// entryAt returns the entry with a number, from 1.
func (t *Table) entryAt(number uint32) *Entry {
	return &t.entries[(number-1)/entryBatch][(number-1)%entryBatch]
}

// newEntry returns an entry that is in no index or list.
func (t *Table) newEntry(key uint64) *Entry {
	if len(t.freeNumbers) == 0 {
		t.entries = append(t.entries, new([entryBatch]Entry))
		highest := uint32(len(t.entries)) * entryBatch
		for n := highest; n > highest-entryBatch; n-- {
			t.freeNumbers = append(t.freeNumbers, n)
		}
		t.byAge.reserve(int(highest))
	}
	last := len(t.freeNumbers) - 1
	number := t.freeNumbers[last]
	t.freeNumbers = t.freeNumbers[:last]
	e := t.entryAt(number)
	*e = Entry{key: key, number: number}
	return e
}

// releasedProfile is the profile of entries that are not in use. Callers that still have
// such an entry read zero values from it.
var releasedProfile = &Profile{}

// release makes an entry, which must be in no index or list, available for other nodes.
func (t *Table) release(e *Entry) {
	if e.state != nil {
		t.dropState(e)
	}
	t.freeNumbers = append(t.freeNumbers, e.number)
	*e = Entry{profile: releasedProfile}
}
