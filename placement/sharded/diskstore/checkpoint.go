package diskstore

import (
	"maps"
	"slices"
	"sync"
)

// stepRecords is the number of changes in one transaction. bbolt has all pages of a transaction in memory, and the sync of a
// log can have to wait for them.
const stepRecords = 1024

// checkpoint is one attempt to move a log into the tree. It need not be atomic, because the log stays until its end.
type checkpoint struct {
	log     *wal
	tree    *tree
	visible sync.Locker
	// moved is the number of changes that are in the tree.
	moved int
	// progress tells a waiting commit their share after each transaction. It is closed when err has the result.
	progress chan float64
	err      error
}

func (c *checkpoint) run() {
	defer close(c.progress)
	c.err = c.moveLog()
}

func (c *checkpoint) moveLog() error {
	if err := c.move(c.log.contents.Data, c.tree.putValues); err != nil {
		return err
	}
	if err := c.move(c.log.contents.Notes, c.tree.putNotes); err != nil {
		return err
	}
	if err := c.tree.setGeneration(c.log.generation); err != nil {
		return err
	}
	c.visible.Lock()
	c.log.contents = newBatch()
	c.visible.Unlock()
	return c.log.restart(c.log.generation + 2)
}

// move writes changes in the order of the tree, so that each page is written about once.
func (c *checkpoint) move(changes map[string][]byte, put func(names []string, from map[string][]byte) (int, error)) error {
	for names := slices.Sorted(maps.Keys(changes)); len(names) > 0; {
		written, err := put(names[:min(len(names), stepRecords)], changes)
		if err != nil {
			return err
		}
		names, c.moved = names[written:], c.moved+written
		select {
		case c.progress <- float64(c.moved) / float64(c.log.changes()):
		default:
		}
	}
	return nil
}

// awaitProgress waits for a transaction after which more than a share of the changes is moved, or for the end.
func (c *checkpoint) awaitProgress(share float64) (hasEnded bool) {
	for moved := range c.progress {
		if moved > share {
			return false
		}
	}
	return true
}

// await waits for the end, and returns the result.
func (c *checkpoint) await() error {
	c.awaitProgress(1)
	return c.err
}
