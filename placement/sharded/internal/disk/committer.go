package disk

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// Batch is a group of writes that become durable together. It converts to sharded.Batch. A nil value is a deletion.
type Batch struct {
	// Data has the application's data, by key.
	Data map[string][]byte
	// Notes has the service's metadata, by name.
	Notes map[string][]byte
}

// Committer does group commit: all writes that arrive during one commit share the next, and so share its sync. Commits are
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
	// open collects the new writes. It is nil if there are none.
	open *commit
	// running is the commit that the store is writing, or nil.
	running *commit
	// runningSince is when running began.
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
	// done is closed after the attempt, whatever its result.
	done chan struct{}
}

// Add lets a function put writes into the open batch, so that they are atomic. It returns the number of their commit.
func (c *Committer) Add(write func(Batch)) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	write(c.next().Batch)
	if !c.isActive {
		c.isActive = true
		c.Node.Go(c.run)
	}
	return c.last
}

// next returns the open commit. The caller holds mu.
func (c *Committer) next() *commit {
	if c.open == nil {
		c.last++
		c.open = &commit{Batch{Data: map[string][]byte{}, Notes: map[string][]byte{}}, c.last, make(chan struct{})}
	}
	return c.open
}

// run commits batches until no writes are left.
func (c *Committer) run() {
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

// take begins the open commit. It first lets the writers that are ready to run join it, which saves many syncs on a busy
// machine.
func (c *Committer) take() *commit {
	runtime.Gosched()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = c.open
	c.open = nil
	c.isActive = c.running != nil
	c.runningSince = c.Node.Now()
	return c.running
}

// finish ends the running commit. After an error, its writes join the next commit, in which newer writes of a key win.
func (c *Committer) finish(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.durable = c.running.number
	} else {
		next, all := c.next(), c.running.Batch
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
			awaited = c.open
		}
		if err := c.wait(ctx, awaited); err != nil {
			return fmt.Errorf("Store.Commit has not returned on %s: %w", c.Node.ID(), err)
		}
	}
	return nil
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
