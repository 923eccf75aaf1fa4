package keyindex

import (
	"encoding/binary"
	"time"
)

// Requests remembers the IDs of the writes that have recently run in a shard, on any leaseholder. They are replicated with
// the entries, so that a request that is retried after a failover does not take effect twice. The zero value is empty.
type Requests struct {
	// Times has, by the ID of each request, the Version.Time that it gave its key. Callers only read it.
	Times map[uint64]uint64
	// KnownSince is the time before which requests may be missing, because the member that passed them on had already
	// forgotten them. It is zero if no such member is known. The caller of Merge sets it.
	KnownSince time.Time
	// recent has the requests in the order in which they were added.
	recent []appliedRequest
	// dropped counts the requests that have expired from the front of recent.
	dropped int64
}

type appliedRequest struct {
	// id identifies the request over all its attempts.
	id uint64
	// versionTime is the Version.Time that the request gave its key.
	versionTime uint64
	// at is when this member learned of the request, in microseconds.
	at uint64
}

// AnyRequest is the ID that stands for all requests that are unknown because a leaseholder has begun without the shard's data.
const AnyRequest = 1

const (
	// RequestBytes is the size of an encoded request.
	RequestBytes = 16
	// MaxRequestsSent limits the requests in one message. It allows 25,000 changes a second in one shard.
	MaxRequestsSent = 400_000
)

// Add remembers a request, unless it is already known with this version or a later one.
func (a *Requests) Add(id, versionTime uint64, now time.Time) {
	if last, isKnown := a.Times[id]; isKnown && versionTime <= last {
		return
	}
	if a.Times == nil {
		a.Times = map[uint64]uint64{}
	}
	a.Times[id] = versionTime
	a.recent = append(a.recent, appliedRequest{id, versionTime, Micros(now)})
}

// IsIncomplete reports whether a leaseholder has recently begun without the data.
func (a *Requests) IsIncomplete() bool { return a.Times[AnyRequest] != 0 }

// Count returns the number of all requests so far.
func (a *Requests) Count() int64 { return a.dropped + int64(len(a.recent)) }

// Oldest returns when the oldest request that has not expired was added, in microseconds, or 0 if there is none.
func (a *Requests) Oldest() uint64 {
	if len(a.recent) == 0 {
		return 0
	}
	return a.recent[0].at
}

// Encode returns the requests that were added since Count returned the value after.
func (a *Requests) Encode(after int64) []byte {
	recent := a.recent[max(after-a.dropped, int64(len(a.recent))-MaxRequestsSent, 0):]
	encoded := make([]byte, 0, RequestBytes*len(recent))
	for _, r := range recent {
		encoded = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(encoded, r.id), r.versionTime)
	}
	return encoded
}

// Merge adds a result of Encode.
func (a *Requests) Merge(encoded []byte, now time.Time) {
	for ; len(encoded) >= RequestBytes; encoded = encoded[RequestBytes:] {
		a.Add(binary.LittleEndian.Uint64(encoded), binary.LittleEndian.Uint64(encoded[8:]), now)
	}
}

// Expire removes the requests that were added before a time.
func (a *Requests) Expire(before time.Time) {
	for ; len(a.recent) > 0 && a.recent[0].at < Micros(before); a.recent = a.recent[1:] {
		if r := a.recent[0]; a.Times[r.id] == r.versionTime {
			delete(a.Times, r.id)
		}
		a.dropped++
	}
	if len(a.recent) == 0 {
		a.Times = nil
		a.recent = nil
	}
}
