package diskstore

import (
	"bytes"
	"encoding/binary"
	"slices"

	"go.etcd.io/bbolt"
)

// This file has the layout of format 2: one record for a key with its value and its note. The records are ordered by shard.
// So a write changes one page, and copying or deleting a shard changes only the pages of that shard.
//
//	bbolt key    recordID.position in 4 big-endian bytes, and the result of appendHead
//	bbolt value  a checksum, a field (see wal.go) with the tail of the name, a field with the note, a valuePlace,
//	             the checksum of the value, and the value if it is inline
//
// Both checksums also cover the bbolt key. The first one ends before the value, so a start checks no value, and a damaged value
// leaves its key and its note usable.
//
// bbolt keeps up to four items in a leaf, however large they are, and rewrites all of them. So a large value in valuesBucket is
// followed by three spacers, which are empty items. Nothing reads them, and any of them may be missing or left over.

var (
	recordsBucket = []byte("records")
	// valuesBucket has the values that are in no record, under the bbolt keys of their records.
	valuesBucket = []byte("values")
	// summaryBucket has one key, its own name, with a checksum and the little-endian summary.
	summaryBucket = []byte("summary")

	buckets = [][]byte{recordsBucket, valuesBucket, summaryBucket}
)

// valuePlace tells where the value of a record is.
type valuePlace byte

const (
	noValue     valuePlace = 0
	valueInline valuePlace = 1 // at the end of the record
	valueApart  valuePlace = 2 // in valuesBucket
)

const (
	// maxInlineBytes is the size of the largest inline value. Larger ones would spread the keys over too many pages for a start.
	maxInlineBytes = 512
	positionBytes  = 4
	// leafItemBytes is what bbolt adds to each key in a page.
	leafItemBytes = 16
)

// record is a decoded bbolt value of recordsBucket. Its slices are valid until the transaction ends. The zero value stands for a
// missing record.
type record struct {
	// sum is the checksum of all but the value.
	sum  uint32
	tail []byte
	// note is nil if there is none.
	note []byte
	// place tells whether there is a value, and where.
	place    valuePlace
	valueSum uint32
	// inline is the value if place is valueInline.
	inline []byte
}

func recordKey(s recordID) []byte {
	b := make([]byte, 0, positionBytes+min(len(s.name), headBytes))
	return appendHead(binary.BigEndian.AppendUint32(b, s.position()), s.name)
}

// spacerKeys returns the bbolt keys of the spacers that follow a value. None of them is the key of any record.
func spacerKeys(boltKey []byte) (keys [][]byte) {
	const count = 3
	for serial := uint16(0); len(keys) < count; serial++ {
		key := binary.BigEndian.AppendUint16(slices.Clip(boltKey), serial)
		if !bytes.Equal(key, recordKey(recordID{name: key[positionBytes:]})) {
			keys = append(keys, key)
		}
	}
	return keys
}

// encode returns the bbolt value, or nil for a record with neither a value nor a note.
func (r record) encode(boltKey []byte) []byte {
	if r.place == noValue && r.note == nil {
		return nil
	}
	const overhead = 2*checksumBytes + 2*binary.MaxVarintLen32 + 1
	b := make([]byte, checksumBytes, overhead+len(r.tail)+len(r.note)+len(r.inline))
	b = appendField(appendField(b, r.tail), r.note)
	b = binary.LittleEndian.AppendUint32(append(b, byte(r.place)), r.valueSum)
	binary.LittleEndian.PutUint32(b, checksum(boltKey, b[checksumBytes:]))
	return append(b, r.inline...)
}

// decodeRecord decodes a bbolt value, and checks all but the record's value.
func decodeRecord(boltKey, stored []byte) (record, error) {
	if len(boltKey) < positionBytes || len(stored) < checksumBytes {
		return record{}, errBadRecord
	}
	tail, rest, hasTail := cutField(stored[checksumBytes:])
	note, rest, hasNote := cutField(rest)
	if !hasTail || !hasNote || len(rest) < 1+checksumBytes {
		return record{}, errBadRecord
	}
	r := record{
		sum: binary.LittleEndian.Uint32(stored), tail: tail, note: note,
		place: valuePlace(rest[0]), valueSum: binary.LittleEndian.Uint32(rest[1:]), inline: rest[1+checksumBytes:],
	}
	if r.sum != checksum(boltKey, stored[checksumBytes:len(stored)-len(r.inline)]) {
		return record{}, errBadRecord
	}
	return r, nil
}

// lookUp finds the value of a key, without checking the value itself.
func lookUp(tx *bbolt.Tx, key []byte) (storedValue, error) {
	boltKey := recordKey(recordID{name: key})
	r, err := findRecord(tx.Bucket(recordsBucket).Cursor(), boltKey)
	if err != nil || r.place == noValue {
		return storedValue{}, err
	}
	value := storedValue{exists: true, content: r.inline, sum: r.valueSum, boltKey: boltKey}
	if r.place == valueApart {
		value.content = tx.Bucket(valuesBucket).Get(boltKey)
	}
	return value, nil
}

// findRecord returns the record under a bbolt key. A damaged key in a branch or a leaf misleads the search, so a record counts
// as missing only if the search ends between intact records that are before and after it.
func findRecord(cursor *bbolt.Cursor, boltKey []byte) (record, error) {
	next, stored := cursor.Seek(boltKey)
	if next != nil {
		r, err := decodeRecord(next, stored)
		if err != nil || bytes.Equal(next, boltKey) {
			return r, err
		}
		if bytes.Compare(next, boltKey) < 0 {
			return record{}, errLostRecords
		}
	}
	previous, stored := cursor.Prev()
	if previous == nil {
		return record{}, nil
	}
	if bytes.Compare(previous, boltKey) >= 0 {
		return record{}, errLostRecords
	}
	_, err := decodeRecord(previous, stored)
	return record{}, err
}

// scanRecords visits and checks all keys and notes.
func scanRecords(tx *bbolt.Tx, visit visitor) error {
	var total uint64
	var previous []byte
	cursor := tx.Bucket(recordsBucket).Cursor()
	for boltKey, stored := cursor.First(); boltKey != nil; boltKey, stored = cursor.Next() {
		r, err := decodeRecord(boltKey, stored)
		if err != nil {
			return err
		}
		if bytes.Compare(previous, boltKey) >= 0 {
			return errLostRecords
		}
		previous = boltKey
		total += uint64(r.sum)
		isOtherNote := binary.BigEndian.Uint32(boltKey) >= keyPositions
		visit(recordID{joinName(boltKey[positionBytes:], r.tail), isOtherNote}, r.place != noValue, r.note)
	}
	s, err := readSummary(tx)
	if err == nil && s.Checksums != total {
		return errLostRecords
	}
	return err
}

// put applies a change to its record.
func (w *writeTx) put(c change) (err error) {
	boltKey := recordKey(c.recordID)
	r := record{tail: tailOf(c.name)}
	old := w.tx.Bucket(recordsBucket).Get(boltKey)
	if old != nil {
		r, err = decodeRecord(boltKey, old)
		if err != nil {
			return err
		}
	}
	if c.setsNote {
		r.note = c.note
	}
	if c.setsValue {
		if err := r.setValue(w, boltKey, c); err != nil {
			return err
		}
	}
	return w.replaceRecord(boltKey, old, r.encode(boltKey))
}

// setValue gives the record the value of a change, and keeps valuesBucket in step.
func (r *record) setValue(w *writeTx, boltKey []byte, c change) error {
	wasApart := r.place == valueApart
	r.inline = nil
	r.valueSum = checksum(boltKey, c.value)
	switch {
	case c.isDamaged:
		r.place = valueApart // where each read will miss it
	case c.value == nil:
		r.place = noValue
	case len(c.value) <= maxInlineBytes:
		r.place = valueInline
		r.inline = c.value
	default:
		r.place = valueApart
		return w.putValue(boltKey, c.value)
	}
	if wasApart {
		return w.putValue(boltKey, nil)
	}
	return nil
}

// replaceRecord replaces one encoded record by another, where nil stands for none, and updates the summary.
func (w *writeTx) replaceRecord(boltKey, old, next []byte) error {
	if old != nil {
		w.summary.Records--
		w.summary.Checksums -= uint64(binary.LittleEndian.Uint32(old))
	}
	if next != nil {
		w.summary.Records++
		w.summary.Checksums += uint64(binary.LittleEndian.Uint32(next))
	}
	return w.replace(w.tx.Bucket(recordsBucket), boltKey, old, next)
}

func readSummary(tx *bbolt.Tx) (s summary, err error) {
	stored := tx.Bucket(summaryBucket).Get(summaryBucket)
	if len(stored) < checksumBytes || binary.LittleEndian.Uint32(stored) != checksum(summaryBucket, stored[checksumBytes:]) {
		return s, errBadRecord
	}
	_, err = binary.Decode(stored[checksumBytes:], binary.LittleEndian, &s)
	return s, err
}

func writeSummary(tx *bbolt.Tx, s summary) error {
	stored, err := binary.Append(make([]byte, checksumBytes), binary.LittleEndian, s)
	if err != nil {
		return err
	}
	binary.LittleEndian.PutUint32(stored, checksum(summaryBucket, stored[checksumBytes:]))
	return tx.Bucket(summaryBucket).Put(summaryBucket, stored)
}
