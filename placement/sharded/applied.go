package sharded

import (
	"encoding/binary"
	"math"
	"time"
)

// applied has the changing requests that have run recently in a shard, on any holder. They travel with the entries, so
// that a request that is repeated after a crash does not take effect twice.
type applied struct {
	// times has the time in the version that each request has left, by its ID.
	times map[uint64]uint64
	// recent has the requests in order, after dropped ones that have expired.
	recent  []appliedRequest
	dropped int64
	// knownSince is the time before which requests can be missing, because the members that passed them on had forgotten them.
	knownSince time.Time
}

type appliedRequest struct {
	id, versionTime uint64
	// at is when this member has learned of it, in microseconds.
	at uint64
}

// anyRequest stands for the requests that are unknown because a holder has begun without the data.
const anyRequest = 1

const (
	appliedBytes = 16
	// maxAppliedSent keeps a message below maxMessageBytes. It allows 25,000 changes a second in one shard.
	maxAppliedSent = 400_000
)

func (a *applied) add(id, versionTime uint64, now time.Time) {
	if last, isKnown := a.times[id]; isKnown && versionTime <= last {
		return
	}
	if a.times == nil {
		a.times = map[uint64]uint64{}
	}
	a.times[id], a.recent = versionTime, append(a.recent, appliedRequest{id, versionTime, micros(now)})
}

// isIncomplete reports whether a holder has recently begun without the data.
func (a *applied) isIncomplete() bool { return a.times[anyRequest] != 0 }

// count returns the number of all requests so far.
func (a *applied) count() int64 { return a.dropped + int64(len(a.recent)) }

// encode returns the requests after an earlier result of count.
func (a *applied) encode(after int64) []byte {
	recent := a.recent[max(after-a.dropped, int64(len(a.recent))-maxAppliedSent, 0):]
	encoded := make([]byte, 0, appliedBytes*len(recent))
	for _, r := range recent {
		encoded = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(encoded, r.id), r.versionTime)
	}
	return encoded
}

// merge adds a result of encode.
func (a *applied) merge(encoded []byte, now time.Time) {
	for ; len(encoded) >= appliedBytes; encoded = encoded[appliedBytes:] {
		a.add(binary.LittleEndian.Uint64(encoded), binary.LittleEndian.Uint64(encoded[8:]), now)
	}
}

// expire removes the requests that were added before a time.
func (a *applied) expire(before time.Time) {
	for ; len(a.recent) > 0 && a.recent[0].at < micros(before); a.recent = a.recent[1:] {
		if r := a.recent[0]; a.times[r.id] == r.versionTime {
			delete(a.times, r.id)
		}
		a.dropped++
	}
	if len(a.recent) == 0 {
		a.times, a.recent = nil, nil
	}
}

// appliedSpan returns how far back this member knows the requests that have run. It keeps them for maxRequestAge more, which
// covers the way of a repeat. The caller holds sh.mu.
func (sh *shard) appliedSpan() time.Duration {
	if sh.applied.knownSince.IsZero() {
		return sh.s.config.Timeout
	}
	return min(sh.s.config.Timeout, sh.s.node.Now().Sub(sh.applied.knownSince))
}

// encodeAppliedSpan returns appliedSpan in milliseconds, rounded up. The caller holds sh.mu.
func (sh *shard) encodeAppliedSpan() uint64 { return uint64(sh.appliedSpan().Milliseconds()) + 1 }

// mergeApplied adds the requests that another member knows. span is its encodeAppliedSpan, or 0 if it runs a release that
// assumes equal timeouts. The caller holds sh.mu.
func (sh *shard) mergeApplied(encoded []byte, span uint64) {
	now := sh.s.node.Now()
	sh.applied.merge(encoded, now)
	theirs := durationOf(span, time.Millisecond)
	if span != 0 && theirs < sh.appliedSpan() {
		sh.applied.knownSince = now.Add(-theirs)
	}
}

// durationOf converts a number from another member without an overflow.
func durationOf(count uint64, unit time.Duration) time.Duration {
	return time.Duration(min(count, uint64(math.MaxInt64/unit))) * unit
}
