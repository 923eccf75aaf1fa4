package sharded

import (
	"encoding/binary"
	"slices"
	"sort"
	"time"

	"github.com/hearsay-gossip/hearsay/wire"
)

// version orders the changes of a key: first by the fencing token of the member that made them,
// then by its clock. So a member that was away cannot overwrite later changes.
type version struct{ fence, time uint64 }

func (v version) isBefore(o version) bool {
	return v.fence < o.fence || v.fence == o.fence && v.time < o.time
}

// entry has the version of a key. Its data is in the Store.
type entry struct {
	version
	// change is the number of the change that set the entry.
	change uint64
	// isDeleted: the key has no data. The entry remains for a time, because a member that was
	// away may bring older data.
	isDeleted bool
}

const (
	// keepDeleted is the time for which the entries of deleted keys remain.
	keepDeleted = time.Hour
	// minDeleted is the number of them that each shard can have. If more keys have data, it can
	// have as many.
	minDeleted = 100
)

// entries has the entries of one copy of a shard. Copies that exchange their entries become equal,
// because the later version of each key counts. The order and the number of the exchanges do not
// matter.
type entries struct {
	byKey   map[string]entry
	deleted int // entries with isDeleted
	// changes is the number of changes of this copy, and log has them in order. A change is
	// outdated if its key has a later one.
	changes uint64
	log     []logged
	// digest is the sum of the hashes of all entries.
	digest uint64
}

type logged struct {
	change uint64
	key    string
}

// set replaces the entry of a key.
func (e *entries) set(key string, v version, isDeleted bool, now time.Time) {
	if e.byKey == nil {
		e.byKey = map[string]entry{}
	}
	e.remove(key)
	e.changes++
	e.byKey[key] = entry{v, e.changes, isDeleted}
	e.digest += hash(key, v)
	if isDeleted {
		e.deleted++
	}
	if e.log = append(e.log, logged{e.changes, key}); len(e.log) > 2*len(e.byKey)+minDeleted || e.deleted > 2*e.maxDeleted() {
		e.compact(now)
	}
}

// maxDeleted returns the number of deleted keys that remain.
func (e *entries) maxDeleted() int { return max(minDeleted, len(e.byKey)-e.deleted) }

func (e *entries) remove(key string) {
	if old, ok := e.byKey[key]; ok {
		e.digest -= hash(key, old.version)
		if old.isDeleted {
			e.deleted--
		}
		delete(e.byKey, key)
	}
}

// compact removes the outdated changes, and the oldest deleted keys.
func (e *entries) compact(now time.Time) {
	oldest := uint64(now.Add(-keepDeleted).UnixMicro())
	e.log = slices.DeleteFunc(e.log, func(l logged) bool {
		current := e.byKey[l.key]
		if current.change != l.change {
			return true
		}
		if current.isDeleted && (current.time < oldest || e.deleted > e.maxDeleted()) {
			e.remove(l.key)
			return true
		}
		return false
	})
}

// next returns the version of a change of a key that this member makes now.
func (e *entries) next(key string, fence uint64, now time.Time) version {
	last := e.byKey[key].version
	return version{max(fence, last.fence), max(uint64(now.UnixMicro()), last.time+1)}
}

// isCurrent reports whether a change is the last one of its key.
func (e *entries) isCurrent(l logged) bool { return e.byKey[l.key].change == l.change }

// after returns the changes after one, in order. Some may be outdated.
func (e *entries) after(change uint64) []logged {
	return e.log[sort.Search(len(e.log), func(i int) bool { return e.log[i].change > change }):]
}

func hash(key string, v version) uint64 {
	text := binary.LittleEndian.AppendUint64([]byte(key), v.fence)
	return wire.Key(string(binary.LittleEndian.AppendUint64(text, v.time)))
}
