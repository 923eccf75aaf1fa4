//go:build linux

// Command election compares Group.Lead with the election of etcd, and prints the results as tables. It fails if a takeover
// takes more than 1.2 times as long as with etcd, or if a lock beside many held names takes more CPU.
// It needs Linux, and the commands ip, unshare and nsenter. It builds etcd itself.
//
// Each sample comes from a new cluster of three hosts, which has a network namespace of its own. Clusters of both systems run
// side by side, and their faults alternate. docs/benchmarks/data.md has the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
	"github.com/hearsay-gossip/hearsay/internal/tools/compare/etcd"
)

var (
	rounds    = flag.Int("rounds", 2, "number of rounds for each kind of takeover")
	clusters  = flag.Int("clusters", 8, "number of clusters of each system in a round; each gives one sample")
	idleTime  = flag.Duration("idle", 30*time.Second, "time for which the idle cost is measured")
	onlyLocks = flag.Bool("locks", false, "measure only the cost of a lock")
	hasBars   = flag.Bool("bars", true, "fail if hearsay misses a bar")

	contenderOf = flag.String("contender", "", "run one contender of this system (used for child processes)")
	ownHost     = flag.Int("host", 0, "number of the contender's host (used for child processes)")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	if *contenderOf != "" {
		err = runContender(ctx, system(*contenderOf), *ownHost)
	} else {
		err = compare(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "election:", err)
		os.Exit(1)
	}
}

func compare(ctx context.Context) (err error) {
	if *rounds < 1 || *clusters < 1 || *idleTime <= 0 {
		return errors.New("-rounds, -clusters and -idle must be above 0, such as: -rounds 2 -clusters 8 -idle 30s")
	}
	etcdProgram, err = etcd.Build(ctx)
	if err != nil {
		return err
	}
	about, err := exec.CommandContext(ctx, etcdProgram, "--version").Output()
	if err != nil {
		return fmt.Errorf("etcd does not tell its version: %w", err)
	}
	fmt.Printf("%setcd %s, %s\n\n", benchreport.MeasuredWith, benchreport.VersionIn(about), benchreport.Environment())
	if *onlyLocks {
		return compareLocks(ctx)
	}

	var misses []error
	fmt.Print(takeoverHeading)
	for _, s := range scenarios {
		times, err := s.measure(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		fmt.Print(times.row(s.name))
		misses = append(misses, times.checkBar(s.name))
	}
	costs, err := measureIdle(ctx)
	if err != nil {
		return fmt.Errorf("idle: %w", err)
	}
	fmt.Print("\n", idleTable(costs), "\n")
	misses = append(misses, compareLocks(ctx))
	return errors.Join(misses...)
}
