package diskstore

import (
	"encoding/binary"

	"go.etcd.io/bbolt"
)

// This file reads a database of format 1, for its conversion (migration.go).
//
// It has three buckets, each ordered by name: keysBucket, notesBucket, and valuesBucket with all values. The sequence of
// valuesBucket, an integer that bbolt stores with each bucket, holds the generation.

var (
	// keysBucket is a checkedBucket that maps each key to the checksum of its value.
	keysBucket = []byte("keys")
	// notesBucket is a checkedBucket with the notes.
	notesBucket = []byte("notes")

	format1Buckets = [][]byte{keysBucket, notesBucket, valuesBucket}
)

// isFormat1 recognises the format of a database. The format file cannot tell, because it changes first in a migration.
func isFormat1(tx *bbolt.Tx) bool { return tx.Bucket(keysBucket) != nil }

func generationOfFormat1(tx *bbolt.Tx) uint64 { return tx.Bucket(valuesBucket).Sequence() }

// nameKey returns the bbolt key for a name. It begins with a slash, because bbolt refuses an empty key.
func nameKey(name []byte) []byte { return appendHead([]byte("/"), name) }

// lookUpInFormat1 finds the value of a key, without checking the value itself.
func lookUpInFormat1(tx *bbolt.Tx, key []byte) (storedValue, error) {
	boltKey := nameKey(key)
	item, err := checkedBucket{tx.Bucket(keysBucket)}.get(boltKey)
	value := storedValue{exists: len(item.content) == checksumBytes, content: tx.Bucket(valuesBucket).Get(boltKey), boltKey: boltKey}
	if value.exists {
		value.sum = binary.LittleEndian.Uint32(item.content)
	}
	return value, err
}

// scanFormat1 visits and checks all keys and notes.
func scanFormat1(tx *bbolt.Tx, visit visitor) error {
	err := checkedBucket{tx.Bucket(keysBucket)}.scan(func(key, _ []byte) { visit(recordID{name: key}, true, nil) })
	if err != nil {
		return err
	}
	return checkedBucket{tx.Bucket(notesBucket)}.scan(func(name, note []byte) { visit(recordIDOf(kindNote, name), false, note) })
}

// checkedBucket is a bbolt bucket that maps names to small contents, and detects damage to them.
//
//	bbolt key    the result of nameKey
//	bbolt value  a checksum, a field (see wal.go) with the tail of the name, and the content
//
// The checksum covers the bbolt key and the rest of the bbolt value. The bucket's sequence holds the sum of all checksums, so a
// scan also detects an item that is missing or outdated.
type checkedBucket struct{ bucket *bbolt.Bucket }

// checkedItem is a decoded bbolt value of a checkedBucket, which is valid until the transaction ends. The zero value stands for
// a missing item.
type checkedItem struct {
	sum     uint32
	tail    []byte
	content []byte
}

// decodeItem decodes the value that is stored under a bbolt key, and verifies its checksum.
func decodeItem(boltKey, stored []byte) (checkedItem, error) {
	if len(stored) > checksumBytes {
		sum := binary.LittleEndian.Uint32(stored)
		body := stored[checksumBytes:]
		tail, content, ok := cutField(body)
		if ok && sum == checksum(boltKey, body) {
			return checkedItem{sum, tail, content}, nil
		}
	}
	return checkedItem{}, errBadRecord
}

func (b checkedBucket) get(boltKey []byte) (checkedItem, error) {
	stored := b.bucket.Get(boltKey)
	if stored == nil {
		return checkedItem{}, nil
	}
	return decodeItem(boltKey, stored)
}

// scan visits all items, and then verifies the sum of their checksums. The slices are valid until visit returns.
func (b checkedBucket) scan(visit func(name, content []byte)) error {
	var total uint64
	cursor := b.bucket.Cursor()
	for boltKey, stored := cursor.First(); boltKey != nil; boltKey, stored = cursor.Next() {
		item, err := decodeItem(boltKey, stored)
		if err != nil {
			return err
		}
		total += uint64(item.sum)
		visit(joinName(boltKey[1:], item.tail), item.content)
	}
	if total != b.bucket.Sequence() {
		return errLostRecords
	}
	return nil
}
