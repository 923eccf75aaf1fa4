package diskstore

import (
	"encoding/binary"

	"go.etcd.io/bbolt"
)

// layout1 is the layout of format 1, which release 0.4 writes. A store keeps it only while it cannot migrate (migration.go).
//
// It has three buckets, each ordered by name: keysBucket, notesBucket, and valuesBucket with all values. The sequence of
// valuesBucket, an integer that bbolt stores with each bucket, holds the generation.
type layout1 struct{}

var (
	// keysBucket is a checkedBucket that maps each key to the checksum of its value.
	keysBucket = []byte("keys")
	// notesBucket is a checkedBucket with the notes.
	notesBucket = []byte("notes")
)

// nameKey returns the bbolt key for a name. It begins with a slash, because bbolt refuses an empty key.
func nameKey(name []byte) []byte { return appendHead([]byte("/"), name) }

func (layout1) buckets() [][]byte { return [][]byte{keysBucket, notesBucket, valuesBucket} }

func (layout1) order(changes *changeSet) []uint32 { return changes.slotsByName() }

func (layout1) lookUp(tx *bbolt.Tx, key []byte) (storedValue, error) {
	boltKey := nameKey(key)
	item, err := checkedBucket{tx.Bucket(keysBucket)}.get(boltKey)
	value := storedValue{exists: len(item.content) == checksumBytes, content: tx.Bucket(valuesBucket).Get(boltKey), boltKey: boltKey}
	if value.exists {
		value.sum = binary.LittleEndian.Uint32(item.content)
	}
	return value, err
}

func (layout1) scan(tx *bbolt.Tx, visit visitor) error {
	err := checkedBucket{tx.Bucket(keysBucket)}.scan(func(key, _ []byte) { visit(recordID{name: key}, true, nil) })
	if err != nil {
		return err
	}
	return checkedBucket{tx.Bucket(notesBucket)}.scan(func(name, note []byte) { visit(recordIDOf(kindNote, name), false, note) })
}

func (layout1) put(w *writeTx, c change) error {
	if c.setsNote {
		w.bytes += int64(len(c.name) + len(c.note))
		if err := (checkedBucket{w.tx.Bucket(notesBucket)}).put(c.appendNoteName(nil), c.note); err != nil {
			return err
		}
	}
	if !c.setsValue {
		return nil
	}
	boltKey := nameKey(c.name)
	var sum []byte
	if c.value != nil {
		sum = binary.LittleEndian.AppendUint32(nil, checksum(boltKey, c.value))
	}
	if err := (checkedBucket{w.tx.Bucket(keysBucket)}).put(c.name, sum); err != nil {
		return err
	}
	return w.putValue(boltKey, c.value)
}

// readSummary knows only the generation.
func (layout1) readSummary(tx *bbolt.Tx) (summary, error) {
	return summary{Generation: tx.Bucket(valuesBucket).Sequence()}, nil
}

func (layout1) writeSummary(tx *bbolt.Tx, s summary) error {
	return tx.Bucket(valuesBucket).SetSequence(s.Generation)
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
	sum  uint32
	tail []byte
	// content is what put was given for the name.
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

// put stores the content for a name, or deletes the name if content is nil. It updates the bucket's sum of checksums.
func (b checkedBucket) put(name, content []byte) error {
	boltKey := nameKey(name)
	old, err := b.get(boltKey)
	if err != nil {
		return err
	}
	var sum uint32
	if content == nil {
		err = b.bucket.Delete(boltKey)
	} else {
		tail := tailOf(name)
		stored := make([]byte, checksumBytes, checksumBytes+binary.MaxVarintLen32+len(tail)+len(content))
		stored = append(appendField(stored, tail), content...)
		sum = checksum(boltKey, stored[checksumBytes:])
		binary.LittleEndian.PutUint32(stored, sum)
		err = b.bucket.Put(boltKey, stored)
	}
	if err != nil {
		return err
	}
	return b.bucket.SetSequence(b.bucket.Sequence() - uint64(old.sum) + uint64(sum))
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
