package diskstore

import (
	"errors"
	"sync"
)

// checkpointer does all writing to the database of an open store, in a goroutine that runs while there is work.
//
// A checkpoint copies the changes in a write-ahead log into the database, and then empties the log for reuse. It takes many
// transactions, so it is not atomic. That is safe because the log keeps all its changes until the copy is complete: readers look
// in the log before the database, and after a crash the next checkpoint copies them again.
//
// If a checkpoint leaves the database mostly empty, a compaction (compaction.go) follows. It takes turns with later checkpoints.
type checkpointer struct {
	database *database
	// excludeReaders is the write side of Store.mu. It is held to drop a log's changes from memory.
	excludeReaders sync.Locker

	// mu guards the next group of fields, and changed announces their changes.
	mu      sync.Mutex
	changed sync.Cond
	// log is the log to copy, or nil after a complete checkpoint. Nothing else changes the log meanwhile.
	log *wal
	// logBytes is the size of log.
	logBytes int64
	// copied is the fraction of the log that has reached the database, from 0 to 1.
	copied float64
	// err is the error that has paused the checkpoint until resume.
	err error
	// compactionErr is the result of the last compaction. While there is one, no other begins.
	compactionErr error
	// isCompactionDue asks the goroutine to begin a compaction if the database needs one.
	isCompactionDue bool
	// isRunning is true while the goroutine exists.
	isRunning bool
	isStopped bool

	// remaining has the slots of the log that are still to copy, or nil before they are sorted. It belongs to the goroutine.
	remaining []uint32
	// compaction is nil unless one is under way. It belongs to the goroutine.
	compaction *compaction
}

func newCheckpointer(d *database, excludeReaders sync.Locker) *checkpointer {
	c := &checkpointer{database: d, excludeReaders: excludeReaders}
	c.changed.L = &c.mu
	return c
}

// start begins a checkpoint. The previous one must be complete.
func (c *checkpointer) start(log *wal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.log = log
	c.logBytes = log.file.Size()
	c.copied = 0
	c.wake()
}

// uncopiedBytes returns about how much of the log has not reached the database.
func (c *checkpointer) uncopiedBytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.log == nil {
		return 0
	}
	return int64(float64(c.logBytes) * (1 - c.copied))
}

// resume continues a checkpoint that has failed, since the disk may have recovered.
func (c *checkpointer) resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		c.err = nil
		c.wake()
	}
}

// retryCompaction repeats a compaction that has failed, unless that is hopeless.
func (c *checkpointer) retryCompaction() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if mayPass(c.compactionErr) {
		c.compactionErr = nil
		c.isCompactionDue = true
		c.wake()
	}
}

// compactionProblem returns the error of the last compaction, or nil.
func (c *checkpointer) compactionProblem() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.compactionErr
}

// mayPass reports whether there is an error, and a later attempt could succeed.
func mayPass(err error) bool { return err != nil && !errors.Is(err, errDamaged) }

// hasWork reports whether anything is running, or waits for another attempt.
func (c *checkpointer) hasWork() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isRunning || mayPass(c.err) || mayPass(c.compactionErr)
}

// awaitProgress blocks until at least the given fraction of the log is copied, or the checkpoint is complete or has failed.
func (c *checkpointer) awaitProgress(fraction float64) (isComplete bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.log != nil && c.err == nil && c.copied < fraction {
		c.changed.Wait()
	}
	return c.log == nil, c.err
}

// await blocks until the checkpoint is complete or has failed.
func (c *checkpointer) await() error {
	_, err := c.awaitProgress(2) // which is never reached
	return err
}

// stop ends all work after its current transaction.
func (c *checkpointer) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isStopped = true
	for c.isRunning {
		c.changed.Wait()
	}
	if c.compaction != nil {
		c.compaction.to.discard()
	}
}

// wake starts the goroutine if necessary. The caller holds mu.
func (c *checkpointer) wake() {
	if !c.isRunning {
		c.isRunning = true
		go c.run()
	}
}

func (c *checkpointer) run() {
	for {
		log, isCompactionDue, ok := c.takeWork()
		if !ok {
			return
		}
		if isCompactionDue {
			c.considerCompaction()
		}
		if log != nil {
			c.advanceCheckpoint(log)
		}
		if c.compaction != nil {
			c.advanceCompaction()
		}
	}
}

// takeWork returns what to do in the next turn. If ok is false, the goroutine must end.
func (c *checkpointer) takeWork() (log *wal, isCompactionDue, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		log = c.log
	}
	isCompactionDue = c.isCompactionDue && c.compactionErr == nil
	c.isCompactionDue = false
	hasWork := log != nil || isCompactionDue || c.compaction != nil
	c.isRunning = hasWork && !c.isStopped
	c.changed.Broadcast()
	return log, isCompactionDue, c.isRunning
}

// advanceCheckpoint runs one transaction of the checkpoint, and publishes the result.
func (c *checkpointer) advanceCheckpoint(log *wal) {
	if c.remaining == nil {
		c.remaining = log.contents.indexesInDiskOrder()
	}
	isLast := len(c.remaining) == 0
	var err error
	if isLast {
		err = c.emptyLog(log)
	} else {
		err = c.copySome(&log.contents)
	}
	if err != nil && c.compaction != nil {
		c.endCompaction(err) // the two files may differ now, and the checkpoint may need the space
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.changed.Broadcast()
	switch {
	case err != nil:
		c.err = err
	case isLast:
		c.log = nil
		c.remaining = nil
		c.isCompactionDue = true
	default:
		c.copied = 1 - float64(len(c.remaining))/float64(log.contents.count())
	}
}

func (c *checkpointer) copySome(changes *changeSet) error {
	written, err := c.database.putSome(c.remaining, changes.atIndex)
	if err != nil {
		return err
	}
	if c.compaction != nil {
		if err := c.compaction.repeat(changes, c.remaining[:written]); err != nil {
			c.endCompaction(err)
		}
	}
	c.remaining = c.remaining[written:]
	return nil
}

// emptyLog ends a checkpoint. It first records the log's generation in the database, by which engine.checkGenerations matches
// the files at a start.
func (c *checkpointer) emptyLog(log *wal) error {
	if err := c.database.setGeneration(log.generation); err != nil {
		return err
	}
	c.excludeReaders.Lock()
	log.contents = changeSet{}
	c.excludeReaders.Unlock()
	return log.restart(log.generation + 2) // the other log has the generation in between
}

func (c *checkpointer) considerCompaction() {
	if c.compaction != nil || !isWasteful(c.database) {
		return
	}
	var err error
	c.compaction, err = beginCompaction(c.database)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.compactionErr = err
}

func (c *checkpointer) advanceCompaction() {
	isDone, err := c.compaction.step()
	if isDone || err != nil {
		c.endCompaction(err)
	}
}

func (c *checkpointer) endCompaction(err error) {
	ended := c.compaction
	c.compaction = nil
	ended.to.discard()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.compactionErr = err
	c.isCompactionDue = ended.hasRepeated // deletions may have emptied the new file too
}
