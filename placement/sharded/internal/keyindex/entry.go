package keyindex

import (
	"crypto/sha256"
	"encoding/binary"
	"time"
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
func (e Entry) IsDeleted() bool { return e.Sum == deletedSum }

// Tag returns a hash of the version and the data, or 0 if the key has no data. It is the same on all replicas.
func (e Entry) Tag() uint64 {
	if e.IsDeleted() {
		return 0
	}
	return max(mix(mix(mix(e.Fence)+e.Time)+e.Sum), 1)
}

// SumOf returns the hash of a result of Store.Save.
func SumOf(data []byte) uint64 {
	if data == nil {
		return deletedSum
	}
	sum := sha256.Sum256(data)
	return max(binary.LittleEndian.Uint64(sum[:]), UnknownSum+1)
}
