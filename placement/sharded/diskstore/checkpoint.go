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
	// steps wakes a waiting commit after each transaction. It is closed when err has the result.
	steps chan struct{}
	err   error
}

func (c *checkpoint) run() {
	defer close(c.steps)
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
		names = names[written:]
		select {
		case c.steps <- struct{}{}:
		default:
		}
	}
	return nil
}

// awaitStep waits for the next transaction, and returns false if the checkpoint has ended instead.
func (c *checkpoint) awaitStep() bool {
	_, isRunning := <-c.steps
	return isRunning
}

// await waits for the end, and returns the result.
func (c *checkpoint) await() error {
	for c.awaitStep() {
	}
	return c.err
}
