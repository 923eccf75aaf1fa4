package keyindex

import "slices"

// This file finds the entries that have grown old: keys whose time of expiry has come, and tombstones.

// noteTimes lowers OldestDeletion and NextExpiry so that they cover a record.
func (e *Index) noteTimes(r *record) {
	if r.sum == deletedSum {
		e.OldestDeletion = Earlier(e.OldestDeletion, max(r.Time, 1))
	}
	e.NextExpiry = Earlier(e.NextExpiry, r.expires)
}

// Earlier returns the earlier of two times. 0 stands for no time.
func Earlier(a, b uint64) uint64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// RefreshTimes makes OldestDeletion and NextExpiry exact. It reads all entries.
func (e *Index) RefreshTimes() {
	e.OldestDeletion = 0
	e.NextExpiry = 0
	for _, r := range e.log.liveRecordsAfter(0) {
		e.noteTimes(r)
	}
}

// Postpone moves the expiry of a key by some microseconds. That is no change.
func (e *Index) Postpone(key string, by uint64) {
	if at, ok := e.log.find(key); ok {
		e.log.records[at].expires += by
		e.noteTimes(&e.log.records[at])
	}
}

// ExpiredAfter is KeysAfter for the keys whose time of expiry has come.
func (e *Index) ExpiredAfter(change uint64, limit int, now uint64) (keys []string, last uint64) {
	return e.selectKeys(change, limit, func(r *record) bool { return r.expires != 0 && r.expires <= now })
}

// HasVersionUpTo reports whether any key whose last change follows a change has a version up to a time.
func (e *Index) HasVersionUpTo(time, change uint64) bool {
	keys, _ := e.selectKeys(change, 1, func(r *record) bool { return r.Time <= time })
	return len(keys) > 0
}

// DeletionTimes returns the times of the tombstones up to a time, in ascending order.
func (e *Index) DeletionTimes(horizon uint64) (times []uint64) {
	for _, r := range e.log.liveRecordsAfter(0) {
		if r.isDeletedBy(horizon) {
			times = append(times, max(r.Time, 1))
		}
	}
	slices.Sort(times)
	return times
}

func (r *record) isDeletedBy(horizon uint64) bool { return r.sum == deletedSum && r.Time <= horizon }

// Forget removes the entries of the keys that were deleted up to a time, and returns the keys.
func (e *Index) Forget(horizon uint64) (keys []string) {
	if e.OldestDeletion == 0 || e.OldestDeletion > horizon {
		return nil
	}
	e.OldestDeletion = 0
	e.NextExpiry = 0
	for at, r := range e.log.liveRecordsAfter(0) {
		if !r.isDeletedBy(horizon) {
			e.noteTimes(r)
			continue
		}
		keys = append(keys, string(e.log.key(at)))
		e.Forgotten = max(e.Forgotten, r.change)
		e.retire(at, stateRemoved)
	}
	e.log.compact(0)
	return keys
}
