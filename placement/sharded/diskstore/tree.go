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

	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// tree is the bbolt database. Values are apart from their keys, so that a start need not read them.
type tree struct{ db *bbolt.DB }

var (
	// keysBucket is an index with the checksum of each value, and notesBucket one with the notes.
	keysBucket, notesBucket = []byte("keys"), []byte("notes")
	// valuesBucket has the values, by the IDs of their keys. Its sequence number is the generation of the tree.
	valuesBucket = []byte("values")

	allBuckets = [][]byte{keysBucket, notesBucket, valuesBucket}
)

// createTree makes an empty tree under another name first, because bbolt cannot open a file that it has only begun.
func createTree(name string) error {
	return safefile.CreateWith(name, writeEmptyTree)
}

func writeEmptyTree(name string) error {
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

func openTree(name string) (*tree, error) {
	if err := checkPages(name); err != nil {
		return nil, err
	}
	return openBolt(name, bbolt.Options{FreelistType: bbolt.FreelistMapType})
}

func openBolt(name string, options bbolt.Options) (*tree, error) {
	options.Timeout, options.NoStatistics = time.Second, true
	var t tree
	err := guard(func() (err error) {
		t.db, err = bbolt.Open(name, fileMode, &options)
		return err
	})
	switch _, isOfSystem := errors.AsType[syscall.Errno](err); {
	case err == nil:
		return &t, nil
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, logfile.ErrInUse
	case isOfSystem || errors.Is(err, errDamaged):
		return nil, err
	}
	return nil, damagef("%s: %v", treeName, err)
}

// guard turns two things into errors: the panics with which bbolt reports damage, and the faults of reading its memory map.
func guard(do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = damagef("%s cannot be read: %.200v", treeName, cause)
		}
	}()
	return do()
}

func (t *tree) view(do func(*bbolt.Tx) error) error {
	return guard(func() error { return t.db.View(do) })
}

func (t *tree) update(do func(*bbolt.Tx) error) error {
	return guard(func() error { return t.db.Update(do) })
}

func (t *tree) generation() (generation uint64, err error) {
	err = t.view(func(tx *bbolt.Tx) error {
		generation = tx.Bucket(valuesBucket).Sequence()
		return nil
	})
	return generation, err
}

func (t *tree) setGeneration(generation uint64) error {
	return t.update(func(tx *bbolt.Tx) error { return tx.Bucket(valuesBucket).SetSequence(generation) })
}

// valueSum returns what keysBucket has for a value, which is nil for none.
func valueSum(id, value []byte) []byte {
	if value == nil {
		return nil
	}
	return binary.LittleEndian.AppendUint32(nil, checksum(id, value))
}

// get returns a copy of the value of a key, or nil.
func (t *tree) get(key string) (value []byte, err error) {
	id := idOf(key)
	err = t.view(func(tx *bbolt.Tx) error {
		r, err := index{tx.Bucket(keysBucket)}.get(id)
		if err != nil {
			return err
		}
		stored := tx.Bucket(valuesBucket).Get(id)
		if !bytes.Equal(r.content, valueSum(id, stored)) {
			return damagef("the value of the key %.200q has a wrong checksum", key)
		}
		value = bytes.Clone(stored)
		return nil
	})
	return value, err
}

// has reports whether get would return a value. It reads the stored one only if the checksums are equal.
func (t *tree) has(key string, value []byte) (isEqual bool) {
	id := idOf(key)
	err := t.view(func(tx *bbolt.Tx) error {
		r, err := index{tx.Bucket(keysBucket)}.get(id)
		isEqual = bytes.Equal(r.content, valueSum(id, value)) && isSame(tx.Bucket(valuesBucket).Get(id), value)
		return err
	})
	return isEqual && err == nil
}

func (t *tree) scan(bucket []byte, visit func(name, content []byte)) error {
	return t.view(func(tx *bbolt.Tx) error { return index{tx.Bucket(bucket)}.scan(visit) })
}

// stepBytes is the size of old and new values at which a transaction ends. bbolt also rewrites their neighbours, so even
// deletions take memory.
const stepBytes = 2 << 20

// putValues writes the values of the first keys in one transaction, and returns their number.
func (t *tree) putValues(keys []string, from map[string][]byte) (written int, err error) {
	err = t.update(func(tx *bbolt.Tx) error {
		sums, values := index{tx.Bucket(keysBucket)}, tx.Bucket(valuesBucket)
		for size := 0; written < len(keys) && size < stepBytes; written++ {
			key := keys[written]
			id, value := idOf(key), from[key]
			_, oldOrNext := values.Cursor().Seek(id)
			size += len(oldOrNext) + len(value)
			if err := sums.put(key, valueSum(id, value)); err != nil {
				return err
			}
			if err := putOrDelete(values, id, value); err != nil {
				return err
			}
		}
		return nil
	})
	return written, err
}

func putOrDelete(bucket *bbolt.Bucket, id, value []byte) error {
	if value == nil {
		return bucket.Delete(id)
	}
	return bucket.Put(id, value)
}

// putNotes writes notes in one transaction, and returns their number.
func (t *tree) putNotes(names []string, from map[string][]byte) (written int, err error) {
	return len(names), t.update(func(tx *bbolt.Tx) error {
		notes := index{tx.Bucket(notesBucket)}
		for _, name := range names {
			if err := notes.put(name, from[name]); err != nil {
				return err
			}
		}
		return nil
	})
}
