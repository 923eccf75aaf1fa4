package diskstore

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"go.etcd.io/bbolt"
)

// checkedBucket is a bbolt bucket that maps names to small contents, and detects damage to them. bbolt itself has no checksums
// for its data. database.go uses it, within one transaction, for all that a start has to read.
//
// bbolt refuses empty keys and very long ones, but a name can be any string. So a name is split into a head of up to headBytes
// and a tail, which is usually empty, and stored like this:
//
//	bbolt key    '/', the head, and the SHA-256 of the tail if there is one
//	bbolt value  a checksum, the tail with its length (see appendField in wal.go), and the content
//
// The checksum covers the bbolt key and the rest of the bbolt value. bbolt also stores one integer for each bucket, which it
// calls the sequence. Here that holds the sum of all checksums, so a scan also detects a record that is missing or outdated.
type checkedBucket struct{ bucket *bbolt.Bucket }

const (
	// headBytes is the length up to which a name is stored literally in its bbolt key.
	headBytes = 256
	// checksumBytes is the size of a stored checksum, which is little-endian.
	checksumBytes = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the CRC-32C of a bbolt key and the bytes that are stored under it.
func checksum(boltKey, stored []byte) uint32 {
	return crc32.Update(crc32.Checksum(boltKey, castagnoli), castagnoli, stored)
}

// boltKeyOf returns the bbolt key for a name.
func boltKeyOf(name string) []byte {
	if len(name) <= headBytes {
		return []byte("/" + name)
	}
	hash := sha256.Sum256([]byte(name[headBytes:]))
	return append([]byte("/"+name[:headBytes]), hash[:]...)
}

// record is a decoded bbolt value of a checkedBucket. Its slices point into bbolt's memory, and are valid only until the
// transaction ends. The zero value stands for a missing record.
type record struct {
	// sum is the record's checksum.
	sum uint32
	// tail is the part of the name after the first headBytes.
	tail []byte
	// content is what put was given for the name.
	content []byte
}

// decodeRecord decodes the value that is stored under a bbolt key, and verifies its checksum.
func decodeRecord(boltKey, stored []byte) (record, error) {
	if len(stored) > checksumBytes {
		sum := binary.LittleEndian.Uint32(stored)
		body := stored[checksumBytes:]
		tail, content, ok := cutField(body)
		if ok && sum == checksum(boltKey, body) {
			return record{sum, tail, content}, nil
		}
	}
	return record{}, damagef("a record in %s has a wrong checksum", databaseName)
}

// get returns the record under a bbolt key, or the zero record if there is none.
func (b checkedBucket) get(boltKey []byte) (record, error) {
	stored := b.bucket.Get(boltKey)
	if stored == nil {
		return record{}, nil
	}
	return decodeRecord(boltKey, stored)
}

// put stores the content for a name, or deletes the name if content is nil. It updates the bucket's sum of checksums.
func (b checkedBucket) put(name string, content []byte) error {
	boltKey := boltKeyOf(name)
	old, err := b.get(boltKey)
	if err != nil {
		return err
	}
	var sum uint32
	if content == nil {
		err = b.bucket.Delete(boltKey)
	} else {
		tail := name[min(len(name), headBytes):]
		stored := make([]byte, checksumBytes, checksumBytes+binary.MaxVarintLen32+len(tail)+len(content))
		stored = append(appendField(stored, []byte(tail)), content...)
		sum = checksum(boltKey, stored[checksumBytes:])
		binary.LittleEndian.PutUint32(stored, sum)
		err = b.bucket.Put(boltKey, stored)
	}
	if err != nil {
		return err
	}
	return b.bucket.SetSequence(b.bucket.Sequence() - uint64(old.sum) + uint64(sum))
}

// scan visits all records, and then verifies the sum of their checksums. The slices are valid until visit returns.
func (b checkedBucket) scan(visit func(name, content []byte)) error {
	var total uint64
	cursor := b.bucket.Cursor()
	for boltKey, stored := cursor.First(); boltKey != nil; boltKey, stored = cursor.Next() {
		r, err := decodeRecord(boltKey, stored)
		if err != nil {
			return err
		}
		total += uint64(r.sum)
		// Skip the leading slash. Clip makes append copy, instead of writing to bbolt's read-only memory.
		head := slices.Clip(boltKey[1:min(len(boltKey), 1+headBytes)])
		visit(append(head, r.tail...), r.content)
	}
	if total != b.bucket.Sequence() {
		return damagef("records in %s are missing or outdated", databaseName)
	}
	return nil
}
