package sharded

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sort"
	"time"

	"github.com/hearsay-gossip/hearsay/wire"
)

// maxVersion is the limit of fencing tokens and times. Greater ones would never be replaced.
const maxVersion = 1 << 62

// version orders the changes of a key: first by the fencing token of the member that made them,
// then by the cluster time. So a member that was away cannot overwrite later changes.
type version struct{ fence, time uint64 }

func (v version) isBefore(o version) bool {
	return v.fence < o.fence || v.fence == o.fence && v.time < o.time
}

func micros(t time.Time) uint64 { return uint64(max(t.UnixMicro(), 0)) }

// entry has the version of a key. Its data is in the Store.
type entry struct {
	key string
	version
	// change is the number of the change that set the entry, or 0 after it was forgotten.
	change uint64
	// sum is a hash of the data. With deletedSum, the key has no data. The entry remains for a time, because a member
	// that was away may bring older data.
	sum  uint64
	size int
	// hash is its part of entries.hashes.
	hash uint64
	// expires is the time at which the key is deleted, or 0.
	expires uint64
	// commit is the number of the Batch that writes it, or 0.
	commit uint64
	// saved has the data until the change is confirmed, so that it is sent without access to the Store. It may be nil.
	saved []byte
}

// Special values of entry.sum.
const (
	deletedSum = 0
	unknownSum = 1 // Store.Save has failed
)

func (e *entry) isDeleted() bool { return e.sum == deletedSum }

// dataHash is like hash, but includes the data.
func (e *entry) dataHash() uint64 {
	if e.hash == 0 {
		return 0
	}
	return mix(e.hash + e.sum)
}

// sumOf returns the hash of a result of Store.Save.
func sumOf(data []byte) uint64 {
	if data == nil {
		return deletedSum
	}
	sum := sha256.Sum256(data)
	return max(binary.LittleEndian.Uint64(sum[:]), unknownSum+1)
}

// entries has the entries of one copy of a shard. Copies that exchange their entries become equal,
// because the later version of each key counts. The order and the number of the exchanges do not
// matter.
type entries struct {
	byKey map[string]*entry
	// changes is the number of changes of this copy, and log has them in order. A change is
	// outdated if its key has a later one.
	changes uint64
	log     []logged
	// hashes is the sum of entry.hash of all entries. They are up to date for the changes up to hashed.
	hashes, hashed uint64
	// dataHashes is the same for entry.dataHash.
	dataHashes uint64
	// unreadable counts the entries with unknownSum. No digest can show that their data is equal.
	unreadable int
	// bytes is the size of all keys with their data, and largest that of the largest one so far.
	bytes, largest int
	// oldestDeletion is at most the time of each deleted entry, and nextExpiry at most each time of expiry. Both are 0 if
	// there is none.
	oldestDeletion, nextExpiry uint64
}

type logged struct {
	change uint64
	*entry
}

func (l logged) isOutdated() bool { return l.change != l.entry.change }

// get returns the entry of a key, or an empty one.
func (e *entries) get(key string) entry {
	if found := e.byKey[key]; found != nil {
		return *found
	}
	return entry{key: key}
}

// set replaces the entry of a key, and returns the number of the change.
func (e *entries) set(to entry) uint64 {
	current := e.byKey[to.key]
	if current == nil {
		current = new(entry)
		if e.byKey == nil {
			e.byKey = map[string]*entry{}
		}
		e.byKey[to.key] = current
	} else {
		to.key = current.key // the map has this string
		e.subtract(current)
	}
	e.changes++
	to.change, to.hash = e.changes, 0
	*current = to
	e.log = append(e.log, logged{e.changes, current})
	e.bytes, e.largest = e.bytes+to.size, max(e.largest, to.size)
	e.noteTimes(current)
	if to.sum == unknownSum {
		e.unreadable++
	}
	return e.changes
}

func (e *entries) subtract(old *entry) {
	e.hashes -= old.hash
	e.dataHashes -= old.dataHash()
	e.bytes -= old.size
	if old.sum == unknownSum {
		e.unreadable--
	}
}

// digest returns a hash of the keys and versions of all entries. It works for the keys that have changed since its last call.
func (e *entries) digest() uint64 {
	for _, l := range e.after(e.hashed) {
		if !l.isOutdated() {
			l.hash = hash(l.key, l.version)
			e.hashes += l.hash
			e.dataHashes += l.dataHash()
		}
	}
	e.hashed = e.changes
	return e.hashes
}

// dataDigest is digest with the data. A crash between a write and its note can give one version to different data.
func (e *entries) dataDigest() uint64 {
	e.digest()
	return e.dataHashes
}

// remove removes the entry of a key, and returns it. The result is nil if there is none.
func (e *entries) remove(key string) *entry {
	found := e.byKey[key]
	if found != nil {
		e.subtract(found)
		delete(e.byKey, key)
		found.change = 0
	}
	return found
}

func (e *entries) noteTimes(of *entry) {
	if of.isDeleted() {
		e.oldestDeletion = earlier(e.oldestDeletion, max(of.time, 1))
	}
	e.nextExpiry = earlier(e.nextExpiry, of.expires)
}

// earlier returns the earlier of two times, of which 0 is none.
func earlier(a, b uint64) uint64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// compact removes the outdated changes up to one, if that is worth it. Later ones stay, because a batch that ends
// before the last change of a key must still bring that key.
func (e *entries) compact(upTo uint64) {
	if len(e.log)-len(e.after(upTo)) > 2*len(e.byKey)+100 {
		e.log = slices.DeleteFunc(e.log, func(l logged) bool { return l.change <= upTo && l.isOutdated() })
	}
}

// forget removes the entries of the keys that were deleted up to a time, and returns the keys.
func (e *entries) forget(horizon uint64) (keys []string) {
	if e.oldestDeletion == 0 || e.oldestDeletion > horizon {
		return nil
	}
	e.oldestDeletion, e.nextExpiry = 0, 0
	for _, l := range e.log {
		switch {
		case l.isOutdated():
		case l.isDeleted() && l.time <= horizon:
			keys = append(keys, e.remove(l.key).key)
		default:
			e.noteTimes(l.entry)
		}
	}
	e.log = slices.DeleteFunc(e.log, func(l logged) bool { return l.entry.change == 0 })
	return keys
}

// expired returns the keys whose time has come. Until they have changed, they do not count for nextExpiry.
func (e *entries) expired(now uint64) (keys []string) {
	e.nextExpiry = 0
	for _, l := range e.log {
		switch {
		case l.isOutdated() || l.expires == 0:
		case l.expires <= now:
			keys = append(keys, l.key)
		default:
			e.nextExpiry = earlier(e.nextExpiry, l.expires)
		}
	}
	return keys
}

// next returns the version of a change of a key that this member makes now. It leaves a gap for tornVersion.
func (e *entries) next(key string, fence uint64, now time.Time) version {
	last := e.get(key).version
	if fence > last.fence { // so a wrong time of an earlier holder does not last
		return version{fence, max(micros(now), 2)}
	}
	return version{last.fence, max(micros(now), last.time+2)}
}

// after returns the changes after one, in order. Some may be outdated.
func (e *entries) after(change uint64) []logged {
	return e.log[sort.Search(len(e.log), func(i int) bool { return e.log[i].change > change }):]
}

// batchBytes returns the size that a batch of the entries is expected to have.
func (e *entries) batchBytes() int { return max(min(e.bytes, batchBytes), e.largest) + 1<<10 }

func hash(key string, v version) uint64 {
	text := binary.LittleEndian.AppendUint64([]byte(key), v.fence)
	return wire.Key(string(binary.LittleEndian.AppendUint64(text, v.time)))
}
