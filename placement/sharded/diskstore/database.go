package diskstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"runtime/debug"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// database is the bbolt file that holds a store's data, apart from the recent changes in the write-ahead logs. The engine
// reads it, and only checkpoints (checkpoint.go) write to it, when they copy a log.
//
// Keys and values are in separate buckets, so that a start can list all keys without reading any value. Everything has a
// checksum, since bbolt has none for data. All transactions go through view and update, which turn bbolt's panics into errors.
type database struct{ bolt *bbolt.DB }

// The names of the buckets. In each, the bbolt key is the result of boltKeyOf (checkedbucket.go).
var (
	// keysBucket is a checkedBucket that maps each key to the checksum of its value.
	keysBucket = []byte("keys")
	// notesBucket is a checkedBucket with the notes, which are the metadata of package sharded.
	notesBucket = []byte("notes")
	// valuesBucket has the plain values. Its sequence, the integer that bbolt stores with each bucket, holds the result of
	// database.generation.
	valuesBucket = []byte("values")

	allBuckets = [][]byte{keysBucket, notesBucket, valuesBucket}
)

// createDatabase creates a database with empty buckets. The file gets its name only when it is complete, because bbolt cannot
// open a file whose creation a crash has interrupted.
func createDatabase(name string) error {
	return safefile.CreateWith(name, writeEmptyDatabase)
}

func writeEmptyDatabase(name string) error {
	db, err := bbolt.Open(name, fileMode, nil)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, bucket := range allBuckets {
			if _, err := tx.CreateBucket(bucket); err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(err, db.Close())
}

// openDatabase checks the structure of an existing database (pagecheck.go), and opens it for writing.
func openDatabase(name string) (*database, error) {
	if err := checkPages(name); err != nil {
		return nil, err
	}
	return openBolt(name, bbolt.Options{FreelistType: bbolt.FreelistMapType})
}

// openBolt opens a bbolt file without that check. An error counts as damage, unless it comes from the file's lock or from the
// operating system.
func openBolt(name string, options bbolt.Options) (*database, error) {
	options.Timeout = time.Second // the wait for bbolt's lock on the file
	options.NoStatistics = true
	var d database
	err := catchDamage(func() (err error) {
		d.bolt, err = bbolt.Open(name, fileMode, &options)
		return err
	})
	_, isSystemError := errors.AsType[syscall.Errno](err)
	switch {
	case err == nil:
		return &d, nil
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, safefile.ErrInUse
	case isSystemError || errors.Is(err, errDamaged):
		return nil, err
	}
	return nil, damagef("%s: %v", databaseName, err)
}

// catchDamage calls do, and returns an error where a damaged file would otherwise end the process: when bbolt panics, or when
// reading its memory-mapped file causes a memory fault.
func catchDamage(do func() error) (err error) {
	previous := debug.SetPanicOnFault(true)
	defer debug.SetPanicOnFault(previous)
	defer func() {
		if cause := recover(); cause != nil {
			err = damagef("%s cannot be read: %.200v", databaseName, cause)
		}
	}()
	return do()
}

// view runs a read-only transaction.
func (d *database) view(do func(*bbolt.Tx) error) error {
	return catchDamage(func() error { return d.bolt.View(do) })
}

// update runs a writing transaction, and syncs it.
func (d *database) update(do func(*bbolt.Tx) error) error {
	return catchDamage(func() error { return d.bolt.Update(do) })
}

// generation returns the serial number of the last write-ahead log that was copied completely, or 0 for a new database.
func (d *database) generation() (generation uint64, err error) {
	err = d.view(func(tx *bbolt.Tx) error {
		generation = tx.Bucket(valuesBucket).Sequence()
		return nil
	})
	return generation, err
}

// setGeneration records that the log with this serial number has been copied completely.
func (d *database) setGeneration(generation uint64) error {
	return d.update(func(tx *bbolt.Tx) error { return tx.Bucket(valuesBucket).SetSequence(generation) })
}

// valueChecksum returns the content that keysBucket stores for a value. For nil, which stands for no value, it returns nil.
func valueChecksum(boltKey, value []byte) []byte {
	if value == nil {
		return nil
	}
	return binary.LittleEndian.AppendUint32(nil, checksum(boltKey, value))
}

// get returns a copy of the value of a key, or nil if there is none. It verifies the value's checksum.
func (d *database) get(key string) (value []byte, err error) {
	boltKey := boltKeyOf(key)
	err = d.view(func(tx *bbolt.Tx) error {
		keyRecord, err := checkedBucket{tx.Bucket(keysBucket)}.get(boltKey)
		if err != nil {
			return err
		}
		stored := tx.Bucket(valuesBucket).Get(boltKey)
		if !bytes.Equal(keyRecord.content, valueChecksum(boltKey, stored)) {
			return damagef("the value of the key %.200q has a wrong checksum", key)
		}
		value = bytes.Clone(stored)
		return nil
	})
	return value, err
}

// valueEquals reports whether get would succeed and return exactly value. It reads the stored value only if the checksums match.
func (d *database) valueEquals(key string, value []byte) (isEqual bool) {
	boltKey := boltKeyOf(key)
	err := d.view(func(tx *bbolt.Tx) error {
		keyRecord, err := checkedBucket{tx.Bucket(keysBucket)}.get(boltKey)
		hasSameChecksum := bytes.Equal(keyRecord.content, valueChecksum(boltKey, value))
		isEqual = hasSameChecksum && isSame(tx.Bucket(valuesBucket).Get(boltKey), value)
		return err
	})
	return isEqual && err == nil
}

// scan visits all records of keysBucket or notesBucket. The slices are valid until visit returns.
func (d *database) scan(bucket []byte, visit func(name, content []byte)) error {
	return d.view(func(tx *bbolt.Tx) error { return checkedBucket{tx.Bucket(bucket)}.scan(visit) })
}

// maxTransactionBytes limits the memory of putValues, which ends its transaction when the old and new values reach this size.
// Old values count because bbolt also rewrites their neighbours in a page, so even deletions take memory.
const maxTransactionBytes = 2 << 20

// putValues writes changes[key] for as many of the keys, in order, as fit into one transaction, and returns how many that were.
// A nil value deletes its key.
func (d *database) putValues(keys []string, changes map[string][]byte) (written int, err error) {
	err = d.update(func(tx *bbolt.Tx) error {
		checksums := checkedBucket{tx.Bucket(keysBucket)}
		values := tx.Bucket(valuesBucket)
		for size := 0; written < len(keys) && size < maxTransactionBytes; written++ {
			key := keys[written]
			boltKey := boltKeyOf(key)
			value := changes[key]
			// Seek finds the old value, or for a new key the next value, which bbolt will probably rewrite with it.
			_, oldOrNext := values.Cursor().Seek(boltKey)
			size += len(oldOrNext) + len(value)
			if err := checksums.put(key, valueChecksum(boltKey, value)); err != nil {
				return err
			}
			if err := putOrDelete(values, boltKey, value); err != nil {
				return err
			}
		}
		return nil
	})
	return written, err
}

func putOrDelete(bucket *bbolt.Bucket, boltKey, value []byte) error {
	if value == nil {
		return bucket.Delete(boltKey)
	}
	return bucket.Put(boltKey, value)
}

// putNotes writes changes[name] for all names in one transaction, and returns their number. A nil note deletes its name.
func (d *database) putNotes(names []string, changes map[string][]byte) (written int, err error) {
	return len(names), d.update(func(tx *bbolt.Tx) error {
		notes := checkedBucket{tx.Bucket(notesBucket)}
		for _, name := range names {
			if err := notes.put(name, changes[name]); err != nil {
				return err
			}
		}
		return nil
	})
}
