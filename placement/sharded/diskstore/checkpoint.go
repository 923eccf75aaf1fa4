package diskstore

import (
	"maps"
	"slices"
	"sync"
)

// maxTransactionChanges limits the changes in one bbolt transaction. bbolt keeps all modified pages in memory until the
// transaction ends, and while it writes them out, a commit's sync of the write-ahead log may have to wait for the disk.
const maxTransactionChanges = 1024

// checkpoint is one attempt to copy the changes in a write-ahead log into the database, and then to empty the log for reuse.
// engine.startCheckpoint runs it in a goroutine, while commits go to the store's other log.
//
// The copy takes many transactions, so it is not atomic. That is safe because the log keeps all its changes until the copy is
// complete: readers look in the log before the database, and after a crash or an error the next checkpoint copies them again.
type checkpoint struct {
	// log is the log to copy. Nothing else changes it while the checkpoint runs.
	log *wal
	// database receives the changes.
	database *database
	// excludeReaders is the write side of Store.mu. The checkpoint holds it to drop the log's changes from memory.
	excludeReaders sync.Locker
	// copied counts the changes that have reached the database. Only the checkpoint's goroutine uses it.
	copied int
	// progress carries the copied fraction of the log, from 0 to 1, after each transaction. It is unbuffered, and a report
	// is dropped if nobody waits for it. It is closed when the checkpoint has ended.
	progress chan float64
	// err is the result. It may be read only after progress is closed.
	err error
}

func (c *checkpoint) run() {
	defer close(c.progress)
	c.err = c.moveLog()
}

// moveLog copies the log's values and notes (the metadata of package sharded), and empties the log. Between the two, it records
// the log's generation in the database. That is the serial number by which engine.checkGenerations matches the files at a start.
func (c *checkpoint) moveLog() error {
	if err := c.copyChanges(c.log.contents.Data, c.database.putValues); err != nil {
		return err
	}
	if err := c.copyChanges(c.log.contents.Notes, c.database.putNotes); err != nil {
		return err
	}
	if err := c.database.setGeneration(c.log.generation); err != nil {
		return err
	}
	c.excludeReaders.Lock()
	c.log.contents = newBatch()
	c.excludeReaders.Unlock()
	return c.log.restart(c.log.generation + 2) // the other log has the generation in between
}

// putFunc is database.putValues or database.putNotes. In one transaction, it writes the changes for a prefix of names, and
// returns the length of that prefix.
type putFunc func(names []string, changes map[string][]byte) (written int, err error)

// copyChanges writes changes to the database, sorted by name. bbolt sorts its pages in the same way, so each page is written
// about once.
func (c *checkpoint) copyChanges(changes map[string][]byte, put putFunc) error {
	names := slices.Sorted(maps.Keys(changes))
	for len(names) > 0 {
		written, err := put(names[:min(len(names), maxTransactionChanges)], changes)
		if err != nil {
			return err
		}
		names = names[written:]
		c.copied += written
		select {
		case c.progress <- float64(c.copied) / float64(c.log.changes()):
		default: // nobody is in awaitProgress
		}
	}
	return nil
}

// awaitProgress blocks until a transaction ends with more than the given fraction of the log copied, or until the checkpoint
// has ended, with or without an error.
func (c *checkpoint) awaitProgress(fraction float64) (hasEnded bool) {
	for copied := range c.progress {
		if copied > fraction {
			return false
		}
	}
	return true
}

// await blocks until the checkpoint has ended, and returns its result. It can be called repeatedly.
func (c *checkpoint) await() error {
	c.awaitProgress(1) // no report exceeds 1, so this returns only at the end
	return c.err
}
