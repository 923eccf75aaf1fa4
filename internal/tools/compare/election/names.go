//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// This file measures what one lock and unlock costs, first alone, and then while the hosts hold many other names.

const (
	// heldNames is the number of these names, on all hosts together.
	heldNames = 10_000
	// cyclesPerHost is how often each host locks and unlocks in one round.
	cyclesPerHost = 300
	// parallelLocks limits the names for which a host asks at once, because etcd refuses too many requests.
	parallelLocks = 64
)

// compareLocks prints the costs. It fails if hearsay needs more CPU than etcd beside the held names.
func compareLocks(ctx context.Context) error {
	alone, beside := map[system][]usage{}, map[system][]usage{}
	err := withClusters(ctx, systems, func(all []*cluster) (err error) {
		for _, c := range all {
			if alone[c.system], err = c.measureCycles(ctx); err != nil {
				return err
			}
			if err := c.runOnAll(ctx, commandHold); err != nil {
				return err
			}
			if beside[c.system], err = c.measureCycles(ctx); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("locks: %w", err)
	}
	fmt.Print(benchreport.Header("One lock and unlock, sum of three hosts", "hearsay", "etcd and its contenders"),
		lockRows("Alone", alone), lockRows("Beside 10,000 held names", beside))
	if *hasBars && medianUsage(beside[systemHearsay]).cpuSeconds > medianUsage(beside[systemEtcd]).cpuSeconds {
		return errors.New("a lock beside many held names takes more CPU than with etcd")
	}
	return nil
}

func lockRows(name string, costs map[system][]usage) string {
	row := func(unit string, value func(usage) float64) string {
		return benchreport.Row(name+": "+unit, benchreport.SpreadOf(costs[systemHearsay], value), benchreport.SpreadOf(costs[systemEtcd], value))
	}
	return row("CPU, ms", func(u usage) float64 { return u.cpuSeconds * 1000 }) +
		row("traffic, kB", func(u usage) float64 { return u.bytes / 1000 })
}

// measureCycles returns the usage for one lock and unlock, in each round.
func (c *cluster) measureCycles(ctx context.Context) ([]usage, error) {
	before, err := usageAfter(ctx, 2*time.Second, []*cluster{c})
	if err != nil {
		return nil, err
	}
	var rounds []usage
	for range costRounds {
		if err := c.runOnAll(ctx, commandCycle); err != nil {
			return nil, err
		}
		after, err := usageAfter(ctx, 0, []*cluster{c})
		if err != nil {
			return nil, err
		}
		rounds = append(rounds, after[c.system].rateSince(before[c.system], hostCount*cyclesPerHost))
		before = after
	}
	return rounds, nil
}

// runOnAll gives all hosts a command, and waits until they have finished it.
func (c *cluster) runOnAll(ctx context.Context, command string) error {
	for _, h := range c.hosts {
		if err := h.tell(command); err != nil {
			return c.explain(err)
		}
	}
	for range c.hosts {
		if _, err := receive(ctx, c.holdings, "end of "+command); err != nil {
			return c.explain(err)
		}
	}
	return nil
}

// holdNames takes a host's share of the names, and keeps them.
func holdNames(ctx context.Context, c contender, host int) error {
	var workers sync.WaitGroup
	failures := make([]error, parallelLocks)
	for worker := range parallelLocks {
		workers.Go(func() {
			for i := host + worker*hostCount; i < heldNames && failures[worker] == nil; i += parallelLocks * hostCount {
				_, failures[worker] = c.lock(ctx, fmt.Sprintf("tenant-%09d", i))
			}
		})
	}
	workers.Wait()
	return errors.Join(failures...)
}

// cycleLocks locks and unlocks names that nobody else wants, one after another.
func cycleLocks(ctx context.Context, c contender, host int) error {
	for i := range cyclesPerHost {
		unlock, err := c.lock(ctx, fmt.Sprintf("cycle-%d-%d", host, i))
		if err != nil {
			return err
		}
		if err := unlock(); err != nil {
			return err
		}
	}
	return nil
}
