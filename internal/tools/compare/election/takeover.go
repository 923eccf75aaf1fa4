//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// scenario is a way in which the holder's host ends.
type scenario struct {
	name         string
	isRaftLeader bool
	end          func(*host) error
}

var scenarios = []scenario{
	{"Kill of a follower", false, (*host).crash},
	{"Kill of the Raft leader", true, (*host).crash},
	{"Planned stop of a follower", false, (*host).stop},
	{"Planned stop of the Raft leader", true, (*host).stop},
}

const (
	// settleTime after the grant, the other contenders wait for the lock.
	settleTime = 2 * time.Second
	// cycle is a multiple of the time between two renewals in both systems. hearsay renews each second. etcd's client does so
	// after a third of the lease, but checks that only twice a second.
	cycle = 2 * time.Second
	// stagger keeps the takeovers of different clusters apart. It is no multiple of their timers.
	stagger = 230 * time.Millisecond
)

// errDisturbed means that a sample would not be one of its scenario.
var errDisturbed = errors.New("the holder or the Raft leader has changed before the fault")

// measure spreads the faults of each system evenly over a cycle.
func (s scenario) measure(ctx context.Context) (takeovers, error) {
	times, order := takeovers{}, slices.Repeat(systems, *clusters)
	for round := range *rounds {
		err := withClusters(ctx, order, func(all []*cluster) error { return s.runRound(ctx, round, all, times) })
		if err != nil {
			return nil, err
		}
		slices.Reverse(order)
	}
	if len(times) < len(systems) {
		return nil, fmt.Errorf("%w in each sample: use an idle machine", errDisturbed)
	}
	return times, nil
}

// runRound adds a sample of each cluster to times.
func (s scenario) runRound(ctx context.Context, round int, all []*cluster, times takeovers) error {
	samples, errs := make([]time.Duration, len(all)), make([]error, len(all))
	step := cycle / time.Duration(*rounds**clusters)
	var running sync.WaitGroup
	for i, c := range all {
		pair := i / len(systems)
		phase := step/2 + step*time.Duration(pair**rounds+round)
		running.Go(func() { samples[i], errs[i] = s.sample(ctx, c, phase) })
		time.Sleep(stagger)
	}
	running.Wait()
	for i, c := range all {
		if errs[i] == nil {
			times[c.system] = append(times[c.system], samples[i])
		} else if !errors.Is(errs[i], errDisturbed) {
			return c.explain(errs[i])
		}
	}
	return nil
}

// sample returns the time from the fault until another contender has the lock.
func (s scenario) sample(ctx context.Context, c *cluster, phase time.Duration) (time.Duration, error) {
	leader, err := c.raftLeader(ctx)
	if err != nil {
		return 0, err
	}
	holder := c.hosts[leader]
	if !s.isRaftLeader {
		holder = c.hosts[(leader+1)%hostCount]
	}
	grantedAt, err := c.elect(ctx, holder)
	if err != nil {
		return 0, err
	}
	dueAt := grantedAt.Add(settleTime + phase)
	time.Sleep(time.Until(dueAt) - stagger/2) // the question is over before the fault
	lastLeader, err := c.raftLeader(ctx)
	if err != nil {
		return 0, err
	}
	time.Sleep(time.Until(dueAt))
	if lastLeader != leader || len(c.holdings) > 0 {
		return 0, errDisturbed
	}
	faultAt := time.Now()
	if err := s.end(holder); err != nil {
		return 0, err
	}
	takenAt, err := receive(ctx, c.holdings, "successor")
	return takenAt.Sub(faultAt), err
}
