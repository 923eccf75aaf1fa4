package sharded

import (
	"fmt"
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file keeps a retried write from taking effect twice. Each replica has the IDs of the recent writes in memory, and they
// travel with the data.
//
// A restart loses them. The hash of each recently written key then stands in for the IDs of its writes. Such a doubt refuses
// every retry for the key, so it only counts once the restored data is used as a source. A replica that instead catches up
// with a leaseholder gets the real IDs back.

// maxRequestAge is the time that a forwarded request is expected to spend in transit, at most.
const maxRequestAge = 5 * time.Second

// noteApplied remembers the operation that has given its key a version. The caller holds sh.mu.
func (sh *shard) noteApplied(op *operation, v keyindex.Version) {
	if op.id == 0 {
		return
	}
	sh.appliedRequests.Add(op.id, v.Time, sh.s.node.Now())
	if op.hasMetCondition {
		sh.appliedRequests.Add(op.successID(), v.Time, sh.s.node.Now())
	}
}

// successID is remembered beside the ID of a conditional request that has written. The ID alone does not show that, because a
// retry is remembered even if its condition fails.
func (op *operation) successID() uint64 { return ^op.id }

// noteRenewal remembers that a key has got a new version without a write, by the retry of a request that changes nothing. The
// caller holds sh.mu.
func (sh *shard) noteRenewal(key string, last, next keyindex.Version) {
	sh.appliedRequests.Add(renewalID(key, last.Time), next.Time, sh.s.node.Now())
}

// renewalID stands among the IDs of requests for the renewal of one version of a key, and so travels with them.
func renewalID(key string, versionTime uint64) uint64 {
	return wire.Key(fmt.Sprint(versionTime, " ", key))
}

// isLastWrite reports whether a key has only been renewed since it got a version. The caller holds sh.mu.
func (sh *shard) isLastWrite(key string, versionTime uint64) bool {
	present, times := sh.Get(key).Time, sh.appliedRequests.Times
	for range len(times) { // wrong clocks could make a cycle
		next, isRenewed := times[renewalID(key, versionTime)]
		if versionTime == present || !isRenewed {
			break
		}
		versionTime = next
	}
	return versionTime == present
}

// wasWrittenBy reports whether the present value of a key is from an earlier attempt of a conditional request.
// The caller holds sh.mu.
func (sh *shard) wasWrittenBy(op *operation) bool {
	if !op.isConditional || !op.mayHaveRun {
		return false
	}
	versionTime, hasMetCondition := sh.appliedRequests.Times[op.successID()]
	return hasMetCondition && sh.isLastWrite(op.key, versionTime)
}

// checkRepetition returns an error if another attempt of an operation has run, and it must not run again. The caller holds
// sh.mu.
func (sh *shard) checkRepetition(op *operation) error {
	text := "an earlier attempt has run, but its response was lost"
	versionTime, hasRun := sh.appliedRequests.Times[op.id]
	if !hasRun && op.mayHaveRun {
		text = "an earlier attempt may have run, and a recent restart has left no record of that"
		versionTime, hasRun = sh.appliedRequests.Times[wire.Key(op.key)] // after a restart, the key stands for its requests (markWritten)
	}
	if op.mayHaveRun && !op.isIdempotent && sh.appliedRequests.IsIncomplete() {
		return &refusal{
			text:           "an earlier attempt may have run on a member that is gone with the data",
			mayHaveChanged: true,
			isFinal:        true,
		}
	}
	if !hasRun && op.mayHaveRun && sh.s.node.Now().Sub(op.firstTried) > sh.appliedSpan() {
		return &refusal{
			text:           "an earlier attempt may have run, and a member with a shorter Config.Timeout would have forgotten it",
			mayHaveChanged: true,
			isFinal:        true,
		}
	}
	if !hasRun {
		return nil
	}
	if op.mayHaveRun && op.isIdempotent && sh.isLastWrite(op.key, versionTime) {
		return nil
	}
	return &refusal{text: text, mayHaveChanged: true, isFinal: true}
}

// markLastWrites calls markWritten for the keys whose last write may still be retried. It counts back from the newest write
// in the Store rather than from now, because this member's clock has not been compared with others yet, and may be ahead.
func (d *durableNotes) markLastWrites() {
	s, now := d.s, d.s.node.Now()
	var last uint64
	for _, sh := range s.all {
		for e := range sh.All() {
			last = max(last, e.Time)
		}
	}
	end := time.UnixMicro(int64(min(last, keyindex.Micros(now))))
	since := keyindex.Micros(end.Add(-s.config.Timeout - maxRequestAge - time.Minute)) // a minute for the skew of the writers' clocks
	d.forEachShard(func(sh *shard) {
		for e := range sh.All() {
			if e.Time > since {
				sh.markWritten(e.Key, now)
			}
		}
	})
}

// markWritten notes a doubt about a key.
func (sh *shard) markWritten(key string, now time.Time) {
	sh.doubts.Add(wire.Key(key), keyindex.Micros(now), now) // the time makes it replace the doubt of an earlier start
}

// adoptDoubts lets the doubts count, here and on all followers. The caller holds sh.mu.
func (sh *shard) adoptDoubts() {
	sh.appliedRequests.Merge(sh.doubts.Encode(0), sh.s.node.Now())
	sh.doubts = keyindex.Requests{}
}

// settleDoubts is called when a message has brought the replica into an in-sync set. The leaseholder has sent all its IDs
// before a process's first epoch. The caller holds sh.mu.
func (sh *shard) settleDoubts() { sh.doubts = keyindex.Requests{} }

// encodeApplied returns the IDs and doubts for a leaseholder that may take this replica's data. The caller holds sh.mu.
func (sh *shard) encodeApplied() []byte {
	encoded := append(sh.doubts.Encode(0), sh.appliedRequests.Encode(0)...)
	excess := max(len(encoded)-keyindex.MaxRequestsSent*keyindex.RequestBytes, 0)
	return encoded[excess:]
}

// expireApplied forgets the writes whose retries can no longer arrive. The caller holds sh.mu.
func (sh *shard) expireApplied(now time.Time) {
	before := now.Add(-sh.s.config.Timeout - maxRequestAge)
	sh.appliedRequests.Expire(before)
	sh.doubts.Expire(before)
}

// appliedSpan returns how far back this member knows all writes that have run in the shard. It keeps their IDs for
// maxRequestAge longer, which covers a retry's time in transit. The caller holds sh.mu.
func (sh *shard) appliedSpan() time.Duration {
	if sh.appliedRequests.KnownSince.IsZero() {
		return sh.s.config.Timeout
	}
	return min(sh.s.config.Timeout, sh.s.node.Now().Sub(sh.appliedRequests.KnownSince))
}

// encodeAppliedSpan returns appliedSpan in milliseconds, rounded up. The caller holds sh.mu.
func (sh *shard) encodeAppliedSpan() uint64 { return uint64(sh.appliedSpan().Milliseconds()) + 1 }

// mergeApplied adds the requests that another member knows. span is its encodeAppliedSpan, or 0 in a message that
// cannot carry requests. The caller holds sh.mu.
func (sh *shard) mergeApplied(encoded []byte, span uint64) {
	now := sh.s.node.Now()
	sh.appliedRequests.Merge(encoded, now)
	theirs := durationOf(span, time.Millisecond)
	if span != 0 && theirs < sh.appliedSpan() {
		sh.appliedRequests.KnownSince = now.Add(-theirs)
	}
}

// durationOf converts a number from another member without an overflow.
func durationOf(count uint64, unit time.Duration) time.Duration {
	return time.Duration(min(count, uint64(math.MaxInt64/unit))) * unit
}
