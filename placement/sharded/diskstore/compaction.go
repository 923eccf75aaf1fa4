package diskstore

import (
	"bytes"
	"math"
	"slices"
	"syscall"

	"go.etcd.io/bbolt"
)

// compaction returns space to the file system, which bbolt never does. It copies the records into a new file, one transaction
// at a time, and then replaces the database by it.
//
// The checkpointer runs it between the transactions of checkpoints, and repeats their changes in the part that is already
// copied. So commits never wait for a whole compaction. The old file stays complete, so a compaction can be dropped at any time.
type compaction struct {
	// from is the store's database, and to its successor.
	from, to *database
	// next is the bbolt key at which the copy continues. Before it, both databases have the same records.
	next []byte
	// spareBytes is the free space on the disk below which the compaction gives up.
	spareBytes int64
	// hasRepeated is true if a checkpoint has changed the database meanwhile.
	hasRepeated bool
}

const (
	// A database is compacted when it exceeds wasteFactor times its live bytes by wasteSlackBytes. Pages are about two thirds
	// full, so that is when half of the data is gone. The slack covers the pages that each transaction frees.
	wasteFactor     = 3
	wasteSlackBytes = 2 * transactionBytes
)

// isWasteful reports whether a database needs a compaction.
func isWasteful(d *database) bool {
	s, fileBytes, err := d.summary()
	return err == nil && fileBytes > wasteFactor*s.LiveBytes+wasteSlackBytes
}

// spareDiskBytes returns the space that a copy of some bytes leaves free, so that it makes no commit fail.
func spareDiskBytes(copiedBytes int64) int64 { return min(copiedBytes, 64<<20) }

// freeDiskBytes returns the free space on the disk of a file, or a huge number if that is unknown.
func freeDiskBytes(name string) int64 {
	total, free := measureDisk(name)
	if total == 0 {
		return math.MaxInt64
	}
	return free
}

// beginCompaction fails if the disk has no room for the copy.
func beginCompaction(d *database) (*compaction, error) {
	s, _, err := d.summary()
	if err != nil {
		return nil, err
	}
	spare := spareDiskBytes(s.LiveBytes)
	if freeDiskBytes(d.name) < s.LiveBytes*3/2+spare {
		return nil, syscall.ENOSPC
	}
	to, err := d.createReplacement()
	if err != nil {
		return nil, err
	}
	return &compaction{from: d, to: to, next: []byte{0}, spareBytes: spare}, nil
}

// step copies some records. After the last one, it replaces the database.
func (c *compaction) step() (isDone bool, err error) {
	if freeDiskBytes(c.to.name) < c.spareBytes {
		return false, syscall.ENOSPC
	}
	err = c.from.view(func(tx *bbolt.Tx) error {
		return c.to.update(func(w *writeTx) error { return c.copySome(tx, w) })
	})
	if err != nil || c.next != nil {
		return false, err
	}
	return true, c.finish()
}

// copySome copies records with their checksums, so a damaged value stays damaged. At the end, it sets c.next to nil.
func (c *compaction) copySome(from *bbolt.Tx, w *writeTx) error {
	cursor := from.Bucket(recordsBucket).Cursor()
	values := from.Bucket(valuesBucket)
	boltKey, stored := cursor.Seek(c.next)
	for ; boltKey != nil && !w.isFull(); boltKey, stored = cursor.Next() {
		r, err := decodeRecord(boltKey, stored)
		if err == nil && r.place == valueApart {
			err = w.putValue(boltKey, values.Get(boltKey))
		}
		if err == nil {
			err = w.replaceRecord(boltKey, nil, stored)
		}
		if err != nil {
			return err
		}
	}
	if boltKey != nil && bytes.Compare(boltKey, c.next) <= 0 {
		return errLostRecords // a damaged branch has led back
	}
	c.next = bytes.Clone(boltKey)
	return nil
}

// repeat applies changes that the old database has just received, as far as they concern copied records.
func (c *compaction) repeat(changes *changeSet, slots []uint32) error {
	c.hasRepeated = true
	isAhead := func(slot uint32) bool { return bytes.Compare(recordKey(changes.atIndex(slot).recordID), c.next) >= 0 }
	return c.to.putAll(slices.DeleteFunc(slices.Clone(slots), isAhead), changes.atIndex)
}

// finish replaces the database, unless the copy lacks records: its new summary would hide that loss.
func (c *compaction) finish() error {
	original, _, err := c.from.summary()
	if err != nil {
		return err
	}
	err = c.to.update(func(w *writeTx) error {
		if w.summary.Checksums != original.Checksums {
			return errLostRecords
		}
		w.summary.Generation = original.Generation
		return nil
	})
	if err != nil {
		return err
	}
	return c.from.replaceBy(c.to)
}
