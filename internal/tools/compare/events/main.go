// Command events measures how soon a changed label starts the event handlers of all agents, for hearsay and for serf.
// Both run as processes with their defaults, side by side on loopback, and start the same shell script. It fails if
// hearsay misses its performance target: every handler starts within 500 ms.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"
)

// bar is the longest time until the last handler of hearsay has started.
const bar = 500 * time.Millisecond

// rest is the time before each change, in which gossip about the last one ends.
const rest = 1500 * time.Millisecond

func main() {
	agents := flag.Int("n", 16, "the number of agents of each kind")
	rounds := flag.Int("rounds", 10, "the number of changes")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *agents, *rounds)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "events:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, agents, rounds int) error {
	if agents < 1 || rounds < 1 {
		return errors.New("give at least 1 for -n and -rounds")
	}
	dir, err := os.MkdirTemp("", "events")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	clusters := []*cluster{{product: hearsay}, {product: serf}}
	for _, c := range clusters {
		defer c.close()
		if err := c.start(ctx, dir, agents); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	time.Sleep(2 * rest) // serf reports the joins for up to 3 s
	for round := range rounds {
		for _, c := range clusters {
			time.Sleep(rest)
			if err := c.measure(ctx, round); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
	}
	fmt.Printf("%d agents, %d changes, %s/%s, %d cores. Times from the start of the command that sets the label:\n\n",
		agents, rounds, runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
	fmt.Print("| | first handler, median | last handler, median | last handler, worst |\n|---|---|---|---|\n")
	for _, c := range clusters {
		fmt.Printf("| %s | %d ms | %d ms | %d ms |\n", c.name, median(c.first).Milliseconds(), median(c.last).Milliseconds(), slices.Max(c.last).Milliseconds())
	}
	fmt.Println("\nThe agent of serf waits for a second without changes before it starts a handler.")
	if worst := slices.Max(clusters[0].last); worst > bar {
		return fmt.Errorf("hearsay has taken %v, and the target is %v", worst, bar)
	}
	return nil
}

func median(times []time.Duration) time.Duration {
	sorted := slices.Sorted(slices.Values(times))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
