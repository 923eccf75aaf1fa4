package diskstore

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"go.etcd.io/bbolt"

	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
)

// This file converts a database from format 1 to format 2 while its store is opened. The logs are the same in both formats.
//
// It fills a second file, raises the version in the format file, and renames the second file over the first. The old database
// is only read, so after a crash at any point the next start finds a complete one, and begins again if that is the old one.

// migrate converts a database if it has format 1. After an error, the database must be closed.
func migrate(d *database) error {
	var isOld bool
	var fileBytes int64
	err := d.view(func(tx *bbolt.Tx) error {
		isOld, fileBytes = isFormat1(tx), tx.Size()
		return nil
	})
	if err != nil || !isOld {
		return err
	}
	err = replaceByConverted(d)
	if oserror.IsDiskFull(err) {
		return &noRoomError{cause: err, neededBytes: conversionBytes(fileBytes)}
	}
	return err
}

// conversionBytes returns the free space that is enough to convert a database of a size. The copy is usually smaller than the
// original, but large values leave parts of their pages empty.
func conversionBytes(fileBytes int64) int64 {
	return fileBytes*3/2 + spareDiskBytes(fileBytes) + growthBytes
}

// noRoomError is the error of a conversion for which the disk or the quota is too small.
type noRoomError struct {
	cause       error
	neededBytes int64
}

func (e *noRoomError) Error() string {
	const mebibyte = 1 << 20
	return fmt.Sprintf("the store has format 1, and its conversion needs up to %d MiB of free space: "+
		"free that much on its disk or in the quota, or enlarge the disk; the store is unchanged", (e.neededBytes+mebibyte-1)/mebibyte)
}

func (e *noRoomError) Unwrap() error { return e.cause }

func replaceByConverted(d *database) error {
	next, err := d.createReplacement()
	if err != nil {
		return err
	}
	defer next.discard()
	d.preload()
	if err := d.view(func(tx *bbolt.Tx) error { return convert(tx, next) }); err != nil {
		return err
	}
	if err := writeFormat(filepath.Dir(d.name)); err != nil {
		return err
	}
	return d.replaceBy(next)
}

// convert copies a database of format 1. It writes in the order of the new layout, and so writes each page once.
func convert(from *bbolt.Tx, to *database) error {
	subjects, err := listSubjects(from)
	if err != nil {
		return err
	}
	for slots := subjects.indexesInDiskOrder(); len(slots) > 0; {
		if freeDiskBytes(to.name) < spareDiskBytes(from.Size()) {
			return syscall.ENOSPC
		}
		err := to.update(func(w *writeTx) error {
			for ; len(slots) > 0 && !w.isFull(); slots = slots[1:] {
				if err := convertSubject(from, w, subjects.atIndex(slots[0])); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return to.setGeneration(generationOfFormat1(from))
}

// listSubjects returns a change without content for each value and note.
func listSubjects(tx *bbolt.Tx) (*changeSet, error) {
	var subjects changeSet
	var batch, name []byte
	var addErr error
	flush := func() {
		addErr = errors.Join(addErr, subjects.add(batch))
		batch = nil
	}
	err := scanFormat1(tx, func(s recordID, hasValue bool, _ []byte) {
		if hasValue {
			batch = appendChange(batch, kindData, s.name, nil)
		} else {
			name = s.appendNoteName(name[:0])
			batch = appendChange(batch, kindNote, name, nil)
		}
		if len(batch) >= logChunkBytes {
			flush()
		}
	})
	flush()
	return &subjects, errors.Join(err, addErr)
}

// convertSubject fills in the content of a change from listSubjects, and applies it. A damaged value stays damaged.
func convertSubject(from *bbolt.Tx, w *writeTx, c change) error {
	if c.setsNote {
		item, err := checkedBucket{from.Bucket(notesBucket)}.get(nameKey(c.appendNoteName(nil)))
		if err != nil || item.content == nil {
			return errLostRecords
		}
		c.note = item.content
	}
	if c.setsValue {
		err := catchDamage(func() error {
			stored, err := lookUpInFormat1(from, c.name)
			if stored.isIntact() {
				c.value = stored.content
			}
			return err
		})
		c.isDamaged = err != nil || c.value == nil
	}
	return w.put(c)
}
