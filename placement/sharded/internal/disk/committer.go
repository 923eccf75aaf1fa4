package disk

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/stacks"
)

// Batch is a group of writes that become durable together. It converts to sharded.Batch. A nil value is a deletion.
type Batch struct {
	// Data has the application's data, by key.
	Data map[string][]byte
	// Notes has the service's metadata, by name.
	Notes map[string][]byte
}

// A commit takes no further writes from these sizes on. So its duration tells the health of the disk, whatever the load.
const (
	fullCommitWrites = 2048
	fullCommitBytes  = 4 << 20
)

// Committer does group commit: the writes that arrive during one commit share the next, and so share its sync. Commits are
// numbered from 1. A failed commit is repeated as part of the next.
//
// Set all exported fields before the first use. The methods are safe for concurrent use.
type Committer struct {
	// Node provides goroutines, waiting and time, real or simulated.
	Node hearsay.AnyNode
	// Commit writes a batch to the store, and returns when it is durable.
	Commit func(Batch) error
	// Backoff waits after a failed commit. It returns an error if the service has stopped.
	Backoff func() error
	// OnHealthChange is called when commits begin to fail, or succeed again. It must not block or use the Committer.
	OnHealthChange func()

	// mu protects the fields below.
	mu sync.Mutex
	// waiting has the commits that have not begun, in order. The last one collects the new writes.
	waiting []*commit
	// running is the commit that the store is writing, or nil.
	running      *commit
	runningSince time.Time
	// last is the number of the latest commit, which may still be open.
	last uint64
	// durable is the number of the latest commit that has succeeded. All earlier writes are durable, too.
	durable uint64
	// isActive is true while a goroutine executes run.
	isActive bool
	// err is the result of the last attempt.
	err error
}

// commit is one attempt to write a batch.
type commit struct {
	Batch
	// number is what Add returns for the writes of this batch.
	number uint64
	// writes and bytes count what Add has put into the batch.
	writes, bytes int
	// done is closed after the attempt, whatever its result.
	done chan struct{}
}

// Add lets a function put writes into the open batch, so that they are atomic. bytes is about their size. It returns the
// number of their commit.
func (c *Committer) Add(bytes int, write func(Batch)) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	open := c.open()
	write(open.Batch)
	open.writes++
	open.bytes += bytes
	if !c.isActive {
		c.isActive = true
		c.Node.Go(c.run)
	}
	return c.last
}

// open returns the commit that takes the next write. The caller holds mu.
func (c *Committer) open() *commit {
	if len(c.waiting) == 0 || c.waiting[len(c.waiting)-1].isFull() {
		c.last++
		batch := Batch{Data: map[string][]byte{}, Notes: map[string][]byte{}}
		c.waiting = append(c.waiting, &commit{Batch: batch, number: c.last, done: make(chan struct{})})
	}
	return c.waiting[len(c.waiting)-1]
}

func (c *commit) isFull() bool { return c.writes >= fullCommitWrites || c.bytes >= fullCommitBytes }

// run commits batches until no writes are left.
func (c *Committer) run() {
	stacks.Grow()
	for running := c.take(); running != nil; running = c.take() {
		err := c.Commit(running.Batch)
		if err != nil {
			err = fmt.Errorf("Store.Commit has failed on %s: %w", c.Node.ID(), err)
		}
		c.finish(err)
		if err == nil {
			continue
		}
		if err := c.Backoff(); err != nil {
			return
		}
	}
}

// take begins the next commit. It first lets the writers that are ready to run join it, which saves many syncs on a busy
// machine.
func (c *Committer) take() *commit {
	runtime.Gosched()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance()
	c.isActive = c.running != nil
	c.runningSince = c.Node.Now()
	return c.running
}

// advance makes the first waiting commit the running one, if there is any. The caller holds mu.
func (c *Committer) advance() {
	if len(c.waiting) > 0 {
		c.running = c.waiting[0]
		c.waiting = slices.Delete(c.waiting, 0, 1)
	}
}

// finish ends the running commit. After an error, its writes join the next commit, in which newer writes of a key win.
func (c *Committer) finish(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.durable = c.running.number
	} else {
		c.open() // so that there is a next commit
		next, all := c.waiting[0], c.running.Batch
		maps.Copy(all.Data, next.Data)
		maps.Copy(all.Notes, next.Notes)
		next.Batch = all
	}
	if (err == nil) != (c.err == nil) {
		c.OnHealthChange()
	}
	close(c.running.done)
	c.running = nil
	c.err = err
}

// Await waits until the commit with a number is durable. A number above the latest commit stands for all writes so far.
// Await fails at once while the store fails.
func (c *Committer) Await(ctx context.Context, number uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	number = min(number, c.last)
	for c.durable < number {
		if c.err != nil {
			return c.err
		}
		awaited := c.running
		if awaited == nil || awaited.number < number {
			awaited = c.waiting[0]
		}
		if err := c.wait(ctx, awaited); err != nil {
			return fmt.Errorf("Store.Commit has not returned on %s: %w", c.Node.ID(), err)
		}
	}
	return nil
}

// Durable returns the number of the latest commit that has succeeded.
func (c *Committer) Durable() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.durable
}

// wait frees mu until a commit has been tried.
func (c *Committer) wait(ctx context.Context, awaited *commit) error {
	c.mu.Unlock()
	defer c.mu.Lock()
	return c.Node.WaitSignal(ctx, awaited.done)
}

// Problem returns an error while the store fails, or a commit has run for longer than a limit.
func (c *Committer) Problem(limit time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil && c.running != nil && c.Node.Now().Sub(c.runningSince) > limit {
		return fmt.Errorf("Store.Commit has not returned on %s for more than %v", c.Node.ID(), limit)
	}
	return c.err
}
