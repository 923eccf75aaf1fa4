//go:build linux

// Command election compares Group.Lead with the election of etcd, and prints the results as a table. It fails if a takeover
// takes more than 1.2 times as long as with etcd.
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

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
	"github.com/hearsay-gossip/hearsay/internal/tools/compare/etcd"
)

var (
	rounds   = flag.Int("rounds", 2, "number of rounds for each kind of takeover")
	clusters = flag.Int("clusters", 8, "number of clusters of each system in a round; each gives one sample")
	hasBars  = flag.Bool("bars", true, "fail if hearsay misses a bar")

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
	if *rounds < 1 || *clusters < 1 {
		return errors.New("-rounds and -clusters must be above 0, such as: -rounds 2 -clusters 8")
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
	return errors.Join(misses...)
}
