package diskstore

import (
	"crypto/sha256"
	"hash/crc32"
	"slices"

	"go.etcd.io/bbolt"
)

// This file has what the layouts of both formats share. A layout arranges values and notes in the buckets of the database:
// layout2.go has the present one, and layout1.go reads that of format 1. Everything has a checksum, since bbolt has none for data.

// bucketsOf returns the names of the buckets that a database must have.
func bucketsOf(tx *bbolt.Tx) [][]byte {
	if isFormat1(tx) {
		return format1Buckets
	}
	return buckets
}

// generationOf returns summary.Generation, from a database of either format.
func generationOf(tx *bbolt.Tx) (uint64, error) {
	if isFormat1(tx) {
		return generationOfFormat1(tx), nil
	}
	s, err := readSummary(tx)
	return s.Generation, err
}

// summary describes a whole database. Its fields are exported for package binary.
type summary struct {
	// Generation is the serial number of the last write-ahead log that was copied completely, or 0.
	Generation uint64
	// Checksums is the sum of the records' checksums, by which a scan detects a record that is missing or outdated.
	Checksums uint64
	// Records is the number of records.
	Records int64
	// LiveBytes is the size that the records and values would have in completely filled pages.
	LiveBytes int64
}

// storedValue is a value as it was found. It is valid until its transaction ends.
type storedValue struct {
	// exists is true if the key should have a value.
	exists bool
	// content is nil if none was found.
	content []byte
	// sum is what the checksum of boltKey and content should be.
	sum     uint32
	boltKey []byte
}

func (v storedValue) isIntact() bool {
	if v.content == nil {
		return !v.exists
	}
	return v.exists && v.sum == checksum(v.boltKey, v.content)
}

const (
	// headBytes is the length up to which a name is stored literally in its bbolt key. bbolt refuses very long keys, so the
	// rest of the name, its tail, is in the bbolt value.
	headBytes = 256
	// checksumBytes is the size of a stored checksum, which is little-endian.
	checksumBytes = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the CRC-32C of a bbolt key and the bytes that are stored under it.
func checksum(boltKey, stored []byte) uint32 {
	return crc32.Update(crc32.Checksum(boltKey, castagnoli), castagnoli, stored)
}

// appendHead appends the head of a name, and the SHA-256 of the tail if there is one.
func appendHead(b, name []byte) []byte {
	if len(name) <= headBytes {
		return append(b, name...)
	}
	hash := sha256.Sum256(name[headBytes:])
	return append(append(b, name[:headBytes]...), hash[:]...)
}

func tailOf(name []byte) []byte { return name[min(len(name), headBytes):] }

// joinName returns a name from the results of appendHead and tailOf.
func joinName(head, tail []byte) []byte {
	// Clip makes append copy, instead of writing to bbolt's read-only memory.
	return append(slices.Clip(head[:min(len(head), headBytes)]), tail...)
}

var (
	errBadRecord   = damagef("a record in %s has a wrong checksum", databaseName)
	errLostRecords = damagef("records in %s are missing or outdated", databaseName)
)
