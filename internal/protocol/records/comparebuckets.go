package records

import (
	"math/bits"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// FillBucketFingerprints stores the fingerprints of the table's buckets in dst. The number
// of buckets is the largest that fits an envelope of budget bytes. The salt must be random
// and odd.
func (t *Table) FillBucketFingerprints(dst *hearsayv1.BucketFingerprints, salt uint64, budget int) {
	count := bucketsWithin(budget)
	dst.Salt, dst.Fingerprints = salt, dst.Fingerprints[:0]
	for i := range count {
		dst.Fingerprints = append(dst.Fingerprints, shorten(t.digest.group(i, count).fingerprint(), salt))
	}
}

// bucketsWithin returns how many bucket fingerprints fit the budget, rounded down to a power
// of two.
func bucketsWithin(budget int) int {
	room := max(1, (budget-bucketOverhead)/4)
	return min(maxBuckets, 1<<(bits.Len(uint(room))-1))
}

// BucketAnswer is the answer to bucket fingerprints.
type BucketAnswer struct {
	// Fingerprints are messages for one envelope each.
	Fingerprints []hearsayv1.RecordFingerprints
	// Records are records that the sender does not have. They are valid until the next
	// change of the table.
	Records []*Entry
}

// AnswerBucketFingerprints compares the sender's buckets with those of the table and stores
// the answer in dst. The answer fits count messages of size bytes.
//
// If a bucket of the sender is empty, the answer contains the records of that bucket. For
// other buckets that differ, it contains the fingerprints of their records. The answer begins
// at a bucket that depends on the salt, so that incomplete answers differ each time.
//
// A message covers whole buckets. If the fingerprints of one bucket do not fit a message, it
// contains a part of them, selected by the salt, and does not mark the bucket as covered. The
// sender can then request records of that bucket, but cannot know which ones are missing
// here.
func (t *Table) AnswerBucketFingerprints(theirs *hearsayv1.BucketFingerprints, size, count int, dst *BucketAnswer) error {
	buckets := len(theirs.Fingerprints)
	dst.Fingerprints, dst.Records = dst.Fingerprints[:0], dst.Records[:0]
	if !isBucketCount(buckets) || theirs.Salt&1 == 0 {
		return ErrBadFingerprints
	}
	w := bucketAnswerWriter{table: t, answer: dst, salt: theirs.Salt, buckets: buckets, size: size, room: size * count}
	start := int(theirs.Salt >> 32 % uint64(buckets))
	for n := 0; n < buckets && w.room > 0; n++ {
		b := (start + n) % buckets
		group := t.digest.group(b, buckets)
		if shorten(group.fingerprint(), theirs.Salt) == theirs.Fingerprints[b] {
			continue
		}
		if theirs.Fingerprints[b] == 0 {
			w.addRecords(group)
		} else {
			w.addFingerprints(b, group)
		}
	}
	return nil
}

// bucketAnswerWriter fills a BucketAnswer up to its size limit.
type bucketAnswerWriter struct {
	table   *Table
	answer  *BucketAnswer
	salt    uint64
	buckets int
	// size is the size of one message, and room the size that is left for all messages.
	size, room int
	// isOpen: the last message can take more fingerprints, as many as left.
	isOpen bool
	left   int
}

// addRecords adds as many records as fit.
func (w *bucketAnswerWriter) addRecords(group bucketGroup) {
	for m := range group.from(0) {
		e := w.table.entryAt(m.number)
		size := e.sizeInDelta()
		if size > w.room {
			w.room = 0
			return
		}
		w.room -= size
		w.answer.Records = append(w.answer.Records, e)
	}
}

// addFingerprints adds the record fingerprints of one bucket. It begins a new message if
// they do not fit the last one.
func (w *bucketAnswerWriter) addFingerprints(bucket int, group bucketGroup) {
	first, count := 0, group.count()
	if !w.isOpen || count > w.left {
		if !w.beginMessage() {
			return
		}
	}
	message := &w.answer.Fingerprints[len(w.answer.Fingerprints)-1]
	if count <= w.capacity() {
		message.Covered[bucket/8] |= 1 << (bucket % 8)
	} else {
		first, count = int(w.salt>>40%uint64(count)), w.capacity()
	}
	w.left -= count
	w.room -= 4 * count
	for m := range group.from(first) {
		count--
		if count < 0 {
			return
		}
		message.Fingerprints = append(message.Fingerprints, m.shortened(w.salt))
	}
}

// capacity returns the number of fingerprints that fit one message.
func (w *bucketAnswerWriter) capacity() int { return max(1, (w.size-recordFingerprintsOverhead)/4) }

// beginMessage adds an empty message. It returns false if there is no room for a full one.
// The unused room of the last message is lost.
func (w *bucketAnswerWriter) beginMessage() bool {
	if w.isOpen {
		w.room -= 4 * w.left
	}
	if w.room < w.size {
		w.room, w.isOpen, w.left = 0, false, 0
		return false
	}
	messages := slices.Grow(w.answer.Fingerprints, 1)
	messages = messages[:len(messages)+1] // reuses the memory of a previous answer
	message := &messages[len(messages)-1]
	covered := slices.Grow(message.Covered[:0], (w.buckets+7)/8)[:(w.buckets+7)/8]
	clear(covered)
	*message = hearsayv1.RecordFingerprints{
		Salt: w.salt, Buckets: uint32(w.buckets), Covered: covered, Fingerprints: message.Fingerprints[:0],
	}
	w.answer.Fingerprints = messages
	w.isOpen, w.left = true, w.capacity()
	w.room -= recordFingerprintsOverhead
	return true
}
