package keyindex

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sort"
	"time"

	"github.com/hearsay-gossip/hearsay/wire"
)

// MaxVersion is the greatest valid fencing token or time. A version beyond it could never be replaced.
const MaxVersion = 1 << 62

// Version orders the changes of a key: first by Fence, then by Time. So a former leaseholder cannot overwrite later
// changes, whatever its clock says.
type Version struct {
	// Fence is the fencing token of the leaseholder that made the change.
	Fence uint64
	// Time is the cluster time of the change, in microseconds since 1970.
	Time uint64
}

// IsBefore reports whether v is older than o.
func (v Version) IsBefore(o Version) bool {
	if v.Fence != o.Fence {
		return v.Fence < o.Fence
	}
	return v.Time < o.Time
}

// Micros converts a time to microseconds since 1970, the unit of all times in an Index. Earlier times become 0.
func Micros(t time.Time) uint64 { return uint64(max(t.UnixMicro(), 0)) }

// Entry describes the present state of a key. The data itself is in the application's Store.
type Entry struct {
	// Key is the application's key.
	Key string
	// Version is the version of the last change of the key.
	Version
	// Change is the number of the local change that set the entry. It is 0 if the entry is not in the index.
	Change uint64
	// Sum is a hash of the data (SumOf), or UnknownSum.
	Sum uint64
	// Size is the length of the key plus its data, in bytes.
	Size int
	// hash covers the key and its version. It is 0 until Index.Digest has included the entry.
	hash uint64
	// Expires is the cluster time at which the key is deleted, or 0 for never.
	Expires uint64
	// Commit is the number of the disk commit that makes the entry durable, or 0 if there is none to wait for.
	Commit uint64
	// Saved caches the data until the change is confirmed, so that it is sent without access to the Store. It may be nil.
	Saved []byte
}

// Special values of Entry.Sum.
const (
	deletedSum = 0 // the key has no data
	UnknownSum = 1 // Store.Save has failed
)

// IsDeleted reports whether the entry is a tombstone. That remains for a time, because a member that was away may bring
// older data.
func (e *Entry) IsDeleted() bool { return e.Sum == deletedSum }

// dataHash covers the key, its version and its data. Like hash, it is 0 until Index.Digest has included the entry.
func (e *Entry) dataHash() uint64 {
	if e.hash == 0 {
		return 0
	}
	return mix(e.hash + e.Sum)
}

// SumOf returns the hash of a result of Store.Save.
func SumOf(data []byte) uint64 {
	if data == nil {
		return deletedSum
	}
	sum := sha256.Sum256(data)
	return max(binary.LittleEndian.Uint64(sum[:]), UnknownSum+1)
}

// Index has the entries of one replica of a shard, and a log of their changes. Each Set is a change, and changes are
// numbered from 1. The numbers are local to the replica: they let a leaseholder note how far it has sent or fetched the
// log.
//
// The zero value is empty. Callers only read the fields, except where a comment says otherwise.
type Index struct {
	// ByKey has all entries, including tombstones.
	ByKey map[string]*Entry
	// Changes is the number of the latest change.
	Changes uint64
	// Log has the changes in ascending order. It has the last change of each entry, and outdated ones until Compact.
	Log []Logged
	// hashed is the last change that hashes and dataHashes include.
	hashed uint64
	// hashes is the sum of Entry.hash over all entries. A sum does not depend on the order of the changes.
	hashes uint64
	// dataHashes is the sum of Entry.dataHash over all entries.
	dataHashes uint64
	// Unreadable counts the entries with UnknownSum. No digest can show that their data is equal on two replicas.
	Unreadable int
	// Bytes is the sum of Entry.Size over all entries.
	Bytes int
	// Largest is the greatest Entry.Size that the index has ever had.
	Largest int
	// OldestDeletion is a lower bound for the times of the tombstones, or 0 if there are none.
	OldestDeletion uint64
	// NextExpiry is a lower bound for the times of expiry, or 0 if no key expires. A caller that fails to delete the result
	// of Expired sets it, to try again.
	NextExpiry uint64
}

// Logged is one change in the log of an Index.
type Logged struct {
	// Change is the number of this change.
	Change uint64
	// Entry is the present entry of the changed key, which may be from a later change.
	*Entry
}

// IsOutdated reports whether the key has been changed again or removed since.
func (l Logged) IsOutdated() bool { return l.Change != l.Entry.Change }

// Reserve allocates room for a number of entries. The index must be empty.
func (e *Index) Reserve(count int) {
	e.ByKey = make(map[string]*Entry, count)
	e.Log = make([]Logged, 0, count)
}

// Get returns the entry of a key, or an empty one.
func (e *Index) Get(key string) Entry {
	if found := e.ByKey[key]; found != nil {
		return *found
	}
	return Entry{Key: key}
}

// Set replaces the entry of a key, and returns the number of the change.
func (e *Index) Set(to Entry) uint64 {
	current := e.ByKey[to.Key]
	if current == nil {
		current = new(Entry)
		if e.ByKey == nil {
			e.ByKey = map[string]*Entry{}
		}
		e.ByKey[to.Key] = current
	} else {
		to.Key = current.Key // share the memory of the map's key
		e.subtract(current)
	}
	e.Changes++
	to.Change = e.Changes
	to.hash = 0
	*current = to
	e.Log = append(e.Log, Logged{e.Changes, current})
	e.Bytes = e.Bytes + to.Size
	e.Largest = max(e.Largest, to.Size)
	e.noteTimes(current)
	if to.Sum == UnknownSum {
		e.Unreadable++
	}
	return e.Changes
}

// subtract takes an entry out of the totals.
func (e *Index) subtract(old *Entry) {
	e.hashes -= old.hash
	e.dataHashes -= old.dataHash()
	e.Bytes -= old.Size
	if old.Sum == UnknownSum {
		e.Unreadable--
	}
}

// Digest returns a hash of the keys and versions of all entries. It only hashes the keys that have changed since its last call.
func (e *Index) Digest() uint64 {
	for _, l := range e.After(e.hashed) {
		if !l.IsOutdated() {
			l.hash = hash(l.Key, l.Version)
			e.hashes += l.hash
			e.dataHashes += l.dataHash()
		}
	}
	e.hashed = e.Changes
	return e.hashes
}

// DataDigest is like Digest, but also covers the data. A crash between writing data and writing its version can leave two
// replicas with different data under one version.
func (e *Index) DataDigest() uint64 {
	e.Digest()
	return e.dataHashes
}

// Remove removes the entry of a key, and returns it. The result is nil if there is none.
func (e *Index) Remove(key string) *Entry {
	found := e.ByKey[key]
	if found != nil {
		e.subtract(found)
		delete(e.ByKey, key)
		found.Change = 0
	}
	return found
}

// noteTimes lowers OldestDeletion and NextExpiry so that they cover an entry.
func (e *Index) noteTimes(of *Entry) {
	if of.IsDeleted() {
		e.OldestDeletion = earlier(e.OldestDeletion, max(of.Time, 1))
	}
	e.NextExpiry = earlier(e.NextExpiry, of.Expires)
}

// earlier returns the earlier of two times. 0 stands for no time.
func earlier(a, b uint64) uint64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// Compact removes the outdated changes up to the number upTo from the log, once there are many. Later changes stay, because
// a batch that ends before the last change of a key must still bring that key.
func (e *Index) Compact(upTo uint64) {
	if len(e.Log)-len(e.After(upTo)) > 2*len(e.ByKey)+100 {
		e.Log = slices.DeleteFunc(e.Log, func(l Logged) bool { return l.Change <= upTo && l.IsOutdated() })
	}
}

// Forget removes the entries of the keys that were deleted up to a time, and returns the keys.
func (e *Index) Forget(horizon uint64) (keys []string) {
	if e.OldestDeletion == 0 || e.OldestDeletion > horizon {
		return nil
	}
	e.OldestDeletion = 0
	e.NextExpiry = 0
	for _, l := range e.Log {
		switch {
		case l.IsOutdated(): // only the last change of a key counts
		case l.IsDeleted() && l.Time <= horizon:
			keys = append(keys, e.Remove(l.Key).Key)
		default:
			e.noteTimes(l.Entry)
		}
	}
	e.Log = slices.DeleteFunc(e.Log, func(l Logged) bool { return l.Entry.Change == 0 })
	return keys
}

// Expired returns the keys whose time of expiry has come. The caller must delete them: NextExpiry no longer covers them.
func (e *Index) Expired(now uint64) (keys []string) {
	e.NextExpiry = 0
	for _, l := range e.Log {
		switch {
		case l.IsOutdated() || l.Expires == 0: // nothing to expire
		case l.Expires <= now:
			keys = append(keys, l.Key)
		default:
			e.NextExpiry = earlier(e.NextExpiry, l.Expires)
		}
	}
	return keys
}

// Next returns the version for a change of a key that this member makes now. Times advance by at least 2, which leaves a
// version in between for data that a crash has separated from its version.
func (e *Index) Next(key string, fence uint64, now time.Time) Version {
	last := e.Get(key).Version
	if fence > last.Fence { // so a wrong time of an earlier leaseholder does not last
		return Version{fence, max(Micros(now), 2)}
	}
	return Version{last.Fence, max(Micros(now), last.Time+2)}
}

// After returns the changes with a greater number than change, in order. Some may be outdated.
func (e *Index) After(change uint64) []Logged {
	return e.Log[sort.Search(len(e.Log), func(i int) bool { return e.Log[i].Change > change }):]
}

// hash returns the Entry.hash for a version of a key.
func hash(key string, v Version) uint64 {
	text := binary.LittleEndian.AppendUint64([]byte(key), v.Fence)
	return wire.Key(string(binary.LittleEndian.AppendUint64(text, v.Time)))
}
