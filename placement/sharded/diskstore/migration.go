package diskstore

import (
	"errors"
	"path/filepath"
	"syscall"

	"go.etcd.io/bbolt"
)

// This file converts a database from layout1 to layout2 while its store is opened. The logs are the same in both formats.
//
// It fills a second file, raises the version in the format file, and renames the second file over the first. The old database
// is not changed, so after a crash at any point the next start finds a complete one, and begins again if that is the old one.

// migrate converts a database. After an error, it is usable in layout1.
func migrate(d *database) error {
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
	if err := d.replaceBy(next); err != nil {
		return err
	}
	d.layout = next.layout
	return nil
}

// convert copies a database of layout1. It writes in the order of the new layout, and so writes each page once.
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
	s, err := layout1{}.readSummary(from)
	if err != nil {
		return err
	}
	return to.setGeneration(s.Generation)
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
	err := layout1{}.scan(tx, func(s recordID, hasValue bool, _ []byte) {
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
			stored, err := layout1{}.lookUp(from, c.name)
			if stored.isIntact() {
				c.value = stored.content
			}
			return err
		})
		c.isDamaged = err != nil || c.value == nil
	}
	return layout2{}.put(w, c)
}
