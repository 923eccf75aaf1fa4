package diskstore

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"runtime"
	"sync"
	"sync/atomic"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// database is the bbolt file that holds a store's data, apart from the recent changes in the write-ahead logs. Any goroutine
// may read it, and one at a time may change or replace it. It opens the file again when its handle (handle.go) is stale.
type database struct {
	// name is the path of the file.
	name string
	// mu is held for reading during a transaction, and for writing to exchange the handle.
	mu sync.RWMutex
	// handle is never nil. If it is stale, it may be closed.
	handle *handle
	// identity is that of the file, and syncedID the serial number of its last successful transaction. With them, reopen
	// refuses a file that has been exchanged or has gone back.
	identity fs.FileInfo
	syncedID int
	// usage follows each change. It is never nil.
	usage atomic.Pointer[usage]
}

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
		for _, bucket := range buckets {
			if _, err := tx.CreateBucket(bucket); err != nil {
				return err
			}
		}
		return writeSummary(tx, summary{})
	})
	return errors.Join(err, db.Close())
}

// openDatabase checks the structure of an existing database (pagecheck.go), and opens it for writing.
func openDatabase(name string) (*database, error) {
	freeBytes, err := checkPages(name)
	if err != nil {
		return nil, err
	}
	h, err := openHandle(name, bbolt.Options{})
	if err != nil {
		return nil, err
	}
	d := &database{name: name, handle: h}
	err = h.view(func(tx *bbolt.Tx) (err error) {
		var s summary
		if tx.Bucket(summaryBucket) != nil { // format 1 has none
			s, _ = readSummary(tx) // the first checkpoint reports damage
		}
		d.usage.Store(markedUsage(tx.Size(), freeBytes, s.LiveBytes))
		d.syncedID = tx.ID()
		d.identity, err = h.file.Stat()
		return err
	})
	if err != nil {
		_ = h.close()
		return nil, err
	}
	return d, nil
}

// close closes the file. No transaction may be running.
func (d *database) close() error { return d.handle.close() }

// withHandle runs a transaction on a handle that is not stale.
func (d *database) withHandle(transact func(*handle) error) error {
	for {
		err := bolterrors.ErrInvalidMapping // with which a transaction also fails to begin if the handle has just become stale
		d.mu.RLock()
		if !d.handle.isStale.Load() {
			err = transact(d.handle)
		}
		d.mu.RUnlock()
		if !errors.Is(err, bolterrors.ErrInvalidMapping) {
			return err
		}
		if err := d.reopen(); err != nil {
			return err
		}
	}
}

// reopen replaces a stale handle. After an error, the next transaction tries again.
func (d *database) reopen() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.handle.isStuck() {
		return d.handle.stuckErr
	}
	if !d.handle.isStale.Load() {
		return nil // another goroutine was first
	}
	_ = d.handle.close() // all that counts is synced
	if err := d.checkIdentity(); err != nil {
		return err
	}
	opened, err := openDatabase(d.name)
	if err != nil {
		return err
	}
	if opened.syncedID < d.syncedID {
		_ = opened.close()
		return errLostRecords
	}
	d.handle = opened.handle
	return nil
}

// checkIdentity returns an error unless the name still leads to the file.
func (d *database) checkIdentity() error {
	info, err := os.Stat(d.name)
	if err == nil && !os.SameFile(info, d.identity) {
		return damagef("%s was replaced while in use", databaseName)
	}
	return err
}

// successorSuffix ends the name of the file that a migration or a compaction fills to replace the database.
const successorSuffix = ".new"

// createReplacement returns an empty database, for replaceBy or discard.
func (d *database) createReplacement() (next *database, err error) {
	if err := d.checkIdentity(); err != nil {
		return nil, err
	}
	d.removeReplacement()
	err = writeEmptyDatabase(d.name + successorSuffix)
	if err == nil {
		next, err = openDatabase(d.name + successorSuffix)
	}
	if err != nil {
		d.removeReplacement()
		return nil, err
	}
	safefile.Inherit(next.handle.file, d.name) // or one run as root would lock the usual user out
	return next, nil
}

// removeReplacement removes an unfinished successor. If that fails, writeEmptyDatabase refuses the buckets in it.
func (d *database) removeReplacement() { _ = os.Remove(d.name + successorSuffix) }

// discard closes and removes a successor, unless it has replaced its predecessor.
func (d *database) discard() {
	_ = d.close()
	_ = os.Remove(d.name)
}

// replaceBy closes a successor with the same contents, and continues with its file. A crash may leave either file under the
// name, until handle.settle has run for the next change. After an error, the old file stays in use.
func (d *database) replaceBy(next *database) error {
	if err := errors.Join(next.close(), d.checkIdentity()); err != nil {
		return err
	}
	old, err := d.renameOver(next)
	if err == nil {
		_ = old.close() // without the lock, because freeing a large file takes long
	}
	return err
}

func (d *database) renameOver(next *database) (old *handle, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	old = d.handle
	if runtime.GOOS == "windows" { // which cannot replace a mapped file
		old.isStale.Store(true)
		_ = old.close()
	}
	if err := os.Rename(next.name, d.name); err != nil {
		return nil, err
	}
	d.identity = next.identity
	d.syncedID = next.syncedID
	d.usage.Store(next.usage.Load())
	d.handle, err = openHandle(d.name, bbolt.Options{})
	if err != nil { // the next transaction tries again
		d.handle = next.handle
		d.handle.isStale.Store(true)
	}
	return old, nil
}

func (d *database) view(do func(*bbolt.Tx) error) error {
	return d.withHandle(func(h *handle) error { return h.view(do) })
}

// update runs a writing transaction, and syncs it. After an error, the caller must not use what do writes (see handle.update).
func (d *database) update(do func(*writeTx) error) error {
	defer d.noteUsage()
	return d.withHandle(func(h *handle) error {
		var id int
		err := h.update(func(tx *bbolt.Tx) error {
			id = tx.ID()
			return runWriting(tx, do)
		})
		if err == nil {
			d.syncedID = id
		}
		return err
	})
}

func (d *database) noteUsage() {
	if s, fileBytes, err := d.summary(); err == nil {
		d.usage.Store(d.usage.Load().after(fileBytes, s.LiveBytes))
	}
}

// summary also returns the size of all pages, whether used or free.
func (d *database) summary() (s summary, fileBytes int64, err error) {
	err = d.view(func(tx *bbolt.Tx) (err error) {
		fileBytes = tx.Size()
		s, err = readSummary(tx)
		return err
	})
	return s, fileBytes, err
}

// generation returns the serial number of the last log that was copied completely. Unlike the methods that read or write
// data, it also works before a migration.
func (d *database) generation() (generation uint64, err error) {
	err = d.view(func(tx *bbolt.Tx) (err error) {
		generation, err = generationOf(tx)
		return err
	})
	return generation, err
}

// setGeneration records that the log with this serial number has been copied completely.
func (d *database) setGeneration(generation uint64) error {
	return d.update(func(w *writeTx) error {
		w.summary.Generation = generation
		return nil
	})
}

// get returns a copy of the value of a key, or nil if there is none. It verifies the value's checksum.
func (d *database) get(key []byte) (value []byte, err error) {
	err = d.view(func(tx *bbolt.Tx) error {
		stored, err := lookUp(tx, key)
		if err != nil {
			return err
		}
		if !stored.isIntact() {
			return damagedValue(key)
		}
		value = bytes.Clone(stored.content)
		return nil
	})
	return value, err
}

// valueEquals reports whether get would succeed and return exactly value.
func (d *database) valueEquals(key, value []byte) (isEqual bool) {
	err := d.view(func(tx *bbolt.Tx) error {
		stored, err := lookUp(tx, key)
		isEqual = isSame(stored.content, value) && stored.isIntact()
		return err
	})
	return isEqual && err == nil
}

func (d *database) scan(visit visitor) error {
	s, fileBytes, err := d.summary()
	if err != nil {
		return err
	}
	if isMostlyRecords := fileBytes < s.Records*2*maxInlineBytes; isMostlyRecords {
		d.preload()
	}
	return d.view(func(tx *bbolt.Tx) error { return scanRecords(tx, visit) })
}

// preload reads the file into the system's cache. bbolt turns off read-ahead, so a pass over a file that is not cached would
// wait for the disk at each page. That pass also reports any error.
func (d *database) preload() {
	const stepBytes = 128 << 10 // Linux may ignore the rest of a larger request
	_ = d.view(func(tx *bbolt.Tx) error {
		for offset := int64(0); offset < tx.Size(); offset += stepBytes {
			preloadRange(d.handle.file, offset, stepBytes)
		}
		return nil
	})
}

// putSome applies the changes in as many of the slots, in order, as fit into one transaction, and returns how many that were.
func (d *database) putSome(slots []uint32, changeIn func(slot uint32) change) (int, error) {
	written := 0
	err := d.update(func(w *writeTx) error {
		for ; written < len(slots) && !w.isFull(); written++ {
			if err := w.put(changeIn(slots[written])); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return written, nil
}

// putAll applies the changes in all slots, in as many transactions as that takes.
func (d *database) putAll(slots []uint32, changeIn func(slot uint32) change) error {
	for len(slots) > 0 {
		written, err := d.putSome(slots, changeIn)
		if err != nil {
			return err
		}
		slots = slots[written:]
	}
	return nil
}
