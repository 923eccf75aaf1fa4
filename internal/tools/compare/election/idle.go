//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

const (
	// calmTime lets the work of a start end.
	calmTime = 10 * time.Second
	// costRounds is how often each cost is measured.
	costRounds = 3
)

// usage is what the three hosts of a cluster have used. Memory is that of the moment.
type usage struct {
	cpuSeconds, bytes, packets, diskBytes float64
	// anonymousKiB is the part of residentKiB without the code, which has both systems in each contender.
	residentKiB, anonymousKiB float64
}

// medianUsage returns the round with the median CPU time.
func medianUsage(rounds []usage) usage {
	byCPU := func(a, b usage) int { return cmp.Compare(a.cpuSeconds, b.cpuSeconds) }
	return slices.SortedFunc(slices.Values(rounds), byCPU)[len(rounds)/2]
}

// measureIdle returns the usage per second with one holder and two waiting contenders. It divides the time into rounds.
func measureIdle(ctx context.Context) (map[system][]usage, error) {
	rounds := map[system][]usage{}
	return rounds, withClusters(ctx, systems, func(all []*cluster) error {
		for _, c := range all {
			if _, err := c.elect(ctx, c.hosts[0]); err != nil {
				return c.explain(err)
			}
		}
		before, err := usageAfter(ctx, calmTime, all)
		if err != nil {
			return err
		}
		length := *idleTime / costRounds
		for range costRounds {
			after, err := usageAfter(ctx, length, all)
			if err != nil {
				return err
			}
			for s, u := range after {
				rounds[s] = append(rounds[s], u.rateSince(before[s], length.Seconds()))
			}
			before = after
		}
		return nil
	})
}

func usageAfter(ctx context.Context, wait time.Duration, all []*cluster) (map[system]usage, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(wait):
	}
	usages := map[system]usage{}
	for _, c := range all {
		var u usage
		err := addFromProc(c.anchor, "net/dev", "lo:", &u.bytes, &u.packets)
		for _, p := range c.processes {
			if p != c.anchor {
				err = errors.Join(err, u.add(p))
			}
		}
		if err != nil {
			return nil, c.explain(err)
		}
		usages[c.system] = u
	}
	return usages, nil
}

func (u *usage) add(p *process.Process) error {
	var used unix.Timespec
	clock := int32(^p.PID()<<3 | 2) // as clock_getcpuclockid(3) computes it
	err := unix.ClockGettime(clock, &used)
	u.cpuSeconds += time.Duration(used.Nano()).Seconds()
	return errors.Join(err,
		addFromProc(p, "status", "VmRSS:", &u.residentKiB),
		addFromProc(p, "status", "RssAnon:", &u.anonymousKiB),
		addFromProc(p, "io", "write_bytes:", &u.diskBytes))
}

func (u usage) rateSince(before usage, seconds float64) usage {
	u.cpuSeconds = (u.cpuSeconds - before.cpuSeconds) / seconds
	u.bytes = (u.bytes - before.bytes) / seconds
	u.packets = (u.packets - before.packets) / seconds
	u.diskBytes = (u.diskBytes - before.diskBytes) / seconds
	return u
}

// addFromProc adds the numbers that follow a label in a file of a process to sums.
func addFromProc(p *process.Process, file, label string, sums ...*float64) error {
	name := fmt.Sprintf("/proc/%d/%s", p.PID(), file)
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	_, rest, _ := strings.Cut(string(text), label)
	numbers := strings.NewReader(rest)
	for _, sum := range sums {
		var number float64
		if _, err := fmt.Fscan(numbers, &number); err != nil {
			return fmt.Errorf("%s has no number after %q: %w", name, label, err)
		}
		*sum += number
	}
	return nil
}
