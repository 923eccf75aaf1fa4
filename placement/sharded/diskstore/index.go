package diskstore

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"go.etcd.io/bbolt"
)

// index is a bucket of small records that notices damage, which bbolt does not.
//
//	ID      '/', the name up to headBytes, and the SHA-256 of the rest if there is any
//	record  checksum of the ID and the following bytes, field with the rest of the name, content
//
// The sequence number of the bucket is the sum of all checksums. So a scan also notices a missing or outdated record.
type index struct{ bucket *bbolt.Bucket }

const (
	headBytes     = 256
	checksumBytes = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the CRC-32C of an ID and the bytes that are stored under it.
func checksum(id, stored []byte) uint32 {
	return crc32.Update(crc32.Checksum(id, castagnoli), castagnoli, stored)
}

// idOf returns the key in bbolt for a name. bbolt refuses empty keys and long ones.
func idOf(name string) []byte {
	if len(name) <= headBytes {
		return []byte("/" + name)
	}
	hash := sha256.Sum256([]byte(name[headBytes:]))
	return append([]byte("/"+name[:headBytes]), hash[:]...)
}

// record is a decoded record, which is valid during its transaction. The zero value stands for none.
type record struct {
	sum           uint32
	tail, content []byte
}

func decodeRecord(id, stored []byte) (record, error) {
	if len(stored) > checksumBytes {
		sum, body := binary.LittleEndian.Uint32(stored), stored[checksumBytes:]
		if tail, content, ok := cutField(body); ok && sum == checksum(id, body) {
			return record{sum, tail, content}, nil
		}
	}
	return record{}, damagef("a record in %s has a wrong checksum", treeName)
}

func (x index) get(id []byte) (record, error) {
	stored := x.bucket.Get(id)
	if stored == nil {
		return record{}, nil
	}
	return decodeRecord(id, stored)
}

// put sets the content for a name, or deletes it if given nil.
func (x index) put(name string, content []byte) error {
	id := idOf(name)
	old, err := x.get(id)
	if err != nil {
		return err
	}
	var sum uint32
	if content == nil {
		err = x.bucket.Delete(id)
	} else {
		tail := name[min(len(name), headBytes):]
		stored := make([]byte, checksumBytes, checksumBytes+binary.MaxVarintLen32+len(tail)+len(content))
		stored = append(appendField(stored, []byte(tail)), content...)
		sum = checksum(id, stored[checksumBytes:])
		binary.LittleEndian.PutUint32(stored, sum)
		err = x.bucket.Put(id, stored)
	}
	if err != nil {
		return err
	}
	return x.bucket.SetSequence(x.bucket.Sequence() - uint64(old.sum) + uint64(sum))
}

// scan visits all records. The bytes are valid until visit returns.
func (x index) scan(visit func(name, content []byte)) error {
	var total uint64
	cursor := x.bucket.Cursor()
	for id, stored := cursor.First(); id != nil; id, stored = cursor.Next() {
		r, err := decodeRecord(id, stored)
		if err != nil {
			return err
		}
		total += uint64(r.sum)
		head := slices.Clip(id[1:min(len(id), 1+headBytes)])
		visit(append(head, r.tail...), r.content)
	}
	if total != x.bucket.Sequence() {
		return damagef("records in %s are missing or outdated", treeName)
	}
	return nil
}
