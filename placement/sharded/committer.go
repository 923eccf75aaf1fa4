package sharded

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"sync"
	"time"
)

// committer writes to a BatchStore. All that arrives during one commit shares the next.
type committer struct {
	s     *Service
	store BatchStore

	mu sync.Mutex
	// open takes the new writes, and running is with the Store since runningSince. Both can be nil.
	open, running *commit
	runningSince  time.Time
	// last is the number of the latest commit, and durable that of the latest one that has succeeded.
	last, durable uint64
	isActive      bool
	// err is the result of the last attempt.
	err error
}

type commit struct {
	Batch
	number uint64
	// done is closed after the attempt.
	done chan struct{}
}

// add adds writes that must not be separated, and returns the number of their commit.
func (c *committer) add(write func(Batch)) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	write(c.next().Batch)
	if !c.isActive {
		c.isActive = true
		c.s.node.Go(c.run)
	}
	return c.last
}

// next returns the open commit. The caller holds mu.
func (c *committer) next() *commit {
	if c.open == nil {
		c.last++
		c.open = &commit{Batch{Data: map[string][]byte{}, Notes: map[string][]byte{}}, c.last, make(chan struct{})}
	}
	return c.open
}

func (c *committer) run() {
	for running := c.take(); running != nil; running = c.take() {
		err := c.store.Commit(running.Batch)
		if err != nil {
			err = fmt.Errorf("Store.Commit has failed on %s: %w", c.s.node.ID(), err)
		}
		c.finish(err)
		if err != nil && c.s.pause(c.s.ctx, maxRetryInterval, nil) != nil {
			return
		}
	}
}

// take begins the open commit. It first lets the writers that are ready to run join it, which saves many syncs on a busy machine.
func (c *committer) take() *commit {
	runtime.Gosched()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running, c.open, c.isActive, c.runningSince = c.open, nil, c.open != nil, c.s.node.Now()
	return c.running
}

// finish ends the running commit. After an error, its writes go below those of the next one.
func (c *committer) finish(err error) {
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
		c.s.wake()
	}
	close(c.running.done)
	c.running, c.err = nil, err
}

// await waits until the commits up to a number are durable, as far as they exist. It fails while the Store does.
func (c *committer) await(ctx context.Context, number uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for number = min(number, c.last); c.durable < number; {
		if c.err != nil {
			return c.err
		}
		awaited := c.running
		if awaited == nil || awaited.number < number {
			awaited = c.open
		}
		if err := c.wait(ctx, awaited); err != nil {
			return fmt.Errorf("Store.Commit has not returned on %s: %w", c.s.node.ID(), err)
		}
	}
	return nil
}

// wait frees mu until a commit has been tried.
func (c *committer) wait(ctx context.Context, awaited *commit) error {
	c.mu.Unlock()
	defer c.mu.Lock()
	return c.s.node.WaitSignal(ctx, awaited.done)
}

// problem returns an error while the Store fails or hangs.
func (c *committer) problem() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if limit := c.s.timing.replicaPatience(); c.err == nil && c.running != nil && c.s.node.Now().Sub(c.runningSince) > limit {
		return fmt.Errorf("Store.Commit has not returned on %s for more than %v", c.s.node.ID(), limit)
	}
	return c.err
}
