package records

import "iter"

// Version returns the number of changes of the table. It counts changes of records and
// accusations, and forgotten members.
func (t *Table) Version() uint64 { return t.version }

// ChangedSince iterates over the entries that changed after a version of the table. The
// entry with the oldest last change comes first. The cost depends only on the number of
// such entries. The table must not change during the iteration.
func (t *Table) ChangedSince(version uint64) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		var first uint32
		for n := t.byAge.newest(); n != 0 && t.entryAt(n).tableVersion > version; n = t.byAge.older(n) {
			first = n
		}
		for n := first; n != 0; n = t.byAge.newer(n) {
			if !yield(t.entryAt(n)) {
				return
			}
		}
	}
}

// All iterates over all entries, in the order of their last changes.
func (t *Table) All() iter.Seq[*Entry] { return t.ChangedSince(0) }

// MarkChanged counts a change of e and makes e the newest entry.
func (t *Table) MarkChanged(e *Entry) {
	t.version++
	if e.tableVersion != 0 {
		t.byAge.remove(e.number)
	}
	e.tableVersion = t.version
	t.byAge.add(e.number)
}
