package keyindex

import (
	"iter"
	"time"
)

// Index has the entries of one replica of a shard, and a log of their changes. Each Set is a change, and changes are
// numbered from 1. The numbers are local to the replica: they let a leaseholder note how far it has sent or fetched the
// log.
//
// The zero value is empty. Callers only read the fields, and do not change the Index while they iterate over it.
type Index struct {
	// Changes is the number of the latest change.
	Changes uint64
	// Tombstones counts the entries of deleted keys.
	Tombstones int
	// Unreadable counts the entries with UnknownSum. No digest can show that their data is equal on two replicas.
	Unreadable int
	// Bytes is the sum of Entry.Size over all entries.
	Bytes int
	// Largest is the greatest Entry.Size that the index has ever had.
	Largest int
	// OldestDeletion is a lower bound for the times of the tombstones, or 0 if there are none.
	OldestDeletion uint64
	// Forgotten is the last change whose tombstone Forget has removed.
	Forgotten uint64
	// NextExpiry is a lower bound for the times of expiry, or 0 if no key expires.
	NextExpiry uint64

	log    changeLog
	digest digest
	recent recent
}

// Logged is one change in the log of an Index.
type Logged struct {
	// Change is the number of this change.
	Change uint64
	// Entry is the present entry of the changed key, which may be from a later change.
	Entry
}

// IsOutdated reports whether the key has been changed again since.
func (l Logged) IsOutdated() bool { return l.Change != l.Entry.Change }

// Len returns the number of entries, including tombstones.
func (e *Index) Len() int { return e.log.current }

// Reserve allocates room for a number of entries, whose keys have keyBytes in all. The index must be empty.
func (e *Index) Reserve(count, keyBytes int) { e.log = newChangeLog(count, keyBytes) }

// Has reports whether a key has an entry.
func (e *Index) Has(key string) bool {
	_, ok := e.log.find(key)
	return ok
}

// Get returns the entry of a key, or an empty one.
func (e *Index) Get(key string) Entry {
	at, ok := e.log.find(key)
	if !ok {
		return Entry{Key: key}
	}
	return e.entryAt(at, key)
}

func (e *Index) entryAt(at int, key string) Entry {
	r := &e.log.records[at]
	return Entry{
		Key:     key,
		Version: r.Version,
		Change:  r.change,
		Sum:     r.sum,
		Size:    int(r.size),
		Expires: r.expires,
		Commit:  e.recent.commitOf(r.change),
		Saved:   e.recent.saved[r.change],
	}
}

// Set replaces the entry of a key, and returns the number of the change.
func (e *Index) Set(to Entry) uint64 {
	e.log.makeRoom()
	if at, ok := e.log.find(to.Key); ok {
		e.retire(at, stateOutdated)
	}
	e.Changes++
	to.Change = e.Changes
	r := recordOf(to)
	e.log.add([]byte(to.Key), r)
	e.recent.add(to)
	e.Bytes += int(r.size)
	e.Largest = max(e.Largest, int(r.size))
	e.noteTimes(&r)
	switch r.sum {
	case deletedSum:
		e.Tombstones++
	case UnknownSum:
		e.Unreadable++
	}
	return e.Changes
}

// Remove removes the entry of a key, if it has one.
func (e *Index) Remove(key string) {
	if at, ok := e.log.find(key); ok {
		e.retire(at, stateRemoved)
		e.log.compact(0)
	}
}

// retire gives a current record another state, and takes it out of the totals.
func (e *Index) retire(at int, to state) {
	r := &e.log.records[at]
	e.digest.subtract(e.log.key(at), r)
	delete(e.recent.saved, r.change)
	e.Bytes -= int(r.size)
	switch r.sum {
	case deletedSum:
		e.Tombstones--
	case UnknownSum:
		e.Unreadable--
	}
	e.log.retire(at, to)
}

// Compact removes the outdated changes up to the number upTo from the log, once there are many. Later changes stay, because
// a batch that ends before the last change of a key must still bring that key.
func (e *Index) Compact(upTo uint64) { e.log.compact(upTo) }

// Next returns the version for a change of a key that this member makes now. Times advance by at least 2, which leaves a
// version in between for data that a crash has separated from its version.
func (e *Index) Next(key string, fence uint64, now time.Time) Version {
	last := e.Get(key).Version
	if fence > last.Fence { // so a wrong time of an earlier leaseholder does not last
		return Version{fence, max(Micros(now), 2)}
	}
	return Version{last.Fence, max(Micros(now), last.Time+2)}
}

// After returns the changes with a greater number than change, in order. Some may be outdated. It leaves out removed keys.
func (e *Index) After(change uint64) iter.Seq[Logged] {
	return func(yield func(Logged) bool) {
		for at := e.log.firstAfter(change); at < len(e.log.records); at++ {
			latest, ok := e.log.latestOf(at)
			if ok && !yield(Logged{e.log.records[at].change, e.entryAt(latest, string(e.log.key(at)))}) {
				return
			}
		}
	}
}

// All returns the entries, in the order of their last changes.
func (e *Index) All() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for at := range e.log.liveRecordsAfter(0) {
			if !yield(e.entryAt(at, string(e.log.key(at)))) {
				return
			}
		}
	}
}

// KeysAfter returns up to limit keys whose last change follows a change, and the change after which to continue.
func (e *Index) KeysAfter(change uint64, limit int) (keys []string, last uint64) {
	return e.selectKeys(change, limit, func(*record) bool { return true })
}

func (e *Index) selectKeys(change uint64, limit int, matches func(*record) bool) (keys []string, last uint64) {
	for at, r := range e.log.liveRecordsAfter(change) {
		if !matches(r) {
			continue
		}
		keys = append(keys, string(e.log.key(at)))
		if len(keys) == limit {
			return keys, r.change
		}
	}
	return keys, e.Changes
}
