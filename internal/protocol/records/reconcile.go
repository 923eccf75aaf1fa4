package records

import (
	"fmt"
	"slices"
)

// Two nodes with different digests find and exchange the records that differ:
//
//  1. Node A sends the fingerprints of its buckets (FillBucketFingerprints).
//  2. Node B compares them (AnswerBucketFingerprints). If a bucket of A is empty, B sends its
//     records. For other buckets that differ, B sends the fingerprints of its records.
//  3. Node A compares those (AnswerRecordFingerprints). It sends the records that B does not
//     have, and requests the records that it does not have itself.
//  4. Node B sends the requested records (AnswerSyncRequest).
//
// No step needs memory of the previous one. Lost and repeated messages are harmless.
//
// Messages contain shortened fingerprints, multiplied by a salt. The salt is random and
// differs in each exchange, so that a collision does not occur again. It is odd, so that the
// product is unique before it is shortened.
//
// An answer examines only the members of the buckets that a message is about, so that its
// cost does not depend on the size of the table.

// ErrBadFingerprints: a message has an impossible number of buckets or an even salt.
var ErrBadFingerprints = fmt.Errorf("%w: malformed digest", ErrRefused)

const (
	// bucketOverhead is the largest size of an envelope with bucket fingerprints, without
	// the fingerprints: the header, the token, the salt and lengths.
	bucketOverhead = 96
	// recordFingerprintsOverhead is the largest size of a message with record fingerprints,
	// without the fingerprints: salt 9, buckets 3, covered 34 and lengths 8.
	recordFingerprintsOverhead = 9 + 3 + 34 + 8
	// SyncRequestOverhead is the largest size of a sync request without its fingerprints:
	// salt 9 and lengths 8.
	SyncRequestOverhead = 9 + 8
)

// shorten returns the part of a bucket's fingerprint that is sent.
func shorten(fingerprint, salt uint64) uint32 { return uint32(fingerprint * salt >> 32) }

// shortened returns the part of a record's fingerprint that is sent: the number of the
// member's bucket, and 24 bits of the product.
func (m *bucketMember) shortened(salt uint64) uint32 {
	return m.bucket<<24 | uint32(m.fingerprint*salt>>40)
}

// minBuckets is the number of buckets that fit the smallest datagram budget. An answer is
// several times longer than the question, so a question must not be tiny.
const minBuckets = 32

func isBucketCount(n int) bool { return n >= minBuckets && n <= maxBuckets && n&(n-1) == 0 }

// reconcileScratch is memory that all answers reuse.
type reconcileScratch struct {
	received receivedFingerprints
	// answered contains the numbers of the entries that an answer has considered.
	answered numberSet
}

// receivedFingerprints are the record fingerprints of a message.
type receivedFingerprints struct {
	all bucketFingerprints
	// Those of bucket b begin at start[b].
	start [maxBuckets + 1]int32
}

// bucketFingerprints are the fingerprints of one bucket, sorted. isKnown reports for each
// whether this table has the record.
type bucketFingerprints struct {
	sorted  []uint32
	isKnown []bool
	// filter has a bit for the lower 6 bits of each fingerprint. Most buckets have few, and
	// the search for them examines all members of the bucket.
	filter uint64
}

func (r *receivedFingerprints) set(fingerprints []uint32) {
	sorted := append(r.all.sorted[:0], fingerprints...)
	slices.Sort(sorted)
	sorted = slices.Compact(sorted)
	r.all.sorted, r.all.isKnown = sorted, slices.Grow(r.all.isKnown[:0], len(sorted))[:len(sorted)]
	clear(r.all.isKnown)
	clear(r.start[:])
	for _, fingerprint := range sorted {
		r.start[fingerprint>>24+1]++
	}
	for b := range maxBuckets {
		r.start[b+1] += r.start[b]
	}
}

// has reports whether there are fingerprints of a bucket.
func (r *receivedFingerprints) has(b int) bool { return r.start[b] < r.start[b+1] }

func (r *receivedFingerprints) of(b int) bucketFingerprints {
	from, to := r.start[b], r.start[b+1]
	f := bucketFingerprints{sorted: r.all.sorted[from:to], isKnown: r.all.isKnown[from:to]}
	for _, fingerprint := range f.sorted {
		f.filter |= 1 << (fingerprint % 64)
	}
	return f
}

// find reports whether there is a fingerprint, and marks it as known.
func (f *bucketFingerprints) find(fingerprint uint32) bool {
	return f.filter>>(fingerprint%64)&1 != 0 && f.search(fingerprint)
}

func (f *bucketFingerprints) search(fingerprint uint32) bool {
	at, ok := slices.BinarySearch(f.sorted, fingerprint)
	if ok {
		f.isKnown[at] = true
	}
	return ok
}

// numberSet is a set of entry numbers, with one bit for each.
type numberSet []uint64

// reset empties the set and makes room for numbers up to highest.
func (s *numberSet) reset(highest uint32) {
	words := int(highest/64) + 1
	*s = slices.Grow((*s)[:0], words)[:words]
	clear(*s)
}

// add adds a number and reports whether it is new.
func (s numberSet) add(number uint32) bool {
	word, bit := &s[number/64], uint64(1)<<(number%64)
	isNew := *word&bit == 0
	*word |= bit
	return isNew
}
