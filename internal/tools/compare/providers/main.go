// Command providers runs the same faults against clusters of protoactor-go with different providers, and prints
// the results as a table. It needs a Unix, and for the column of etcd the command etcd.
//
//	go run .
//
// Each fault hits a new cluster of three processes on loopback, with 60 virtual actors. The providers run side by
// side, because they wait most of the time.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"
)

// timeLimit is the time after which the comparison gives up.
const timeLimit = 170 * time.Second

func main() {
	member := flag.String("member", "", "run one member with this provider (used for child processes)")
	flag.Parse()
	var err error
	if *member != "" {
		err = runMember(*member)
	} else {
		err = compare()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "providers:", err)
		os.Exit(1)
	}
}

// compare prints a column for each provider whose experiment succeeds, and returns the errors of the others.
func compare() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeoutCause(ctx, timeLimit, fmt.Errorf("not finished within %v: the machine may be too busy", timeLimit))
	defer cancel()

	variants := slices.Clone(variants)
	server, err := startEtcd(ctx)
	switch {
	case errors.Is(err, exec.ErrNotFound):
		fmt.Fprintln(os.Stderr, `providers: the table has no column for etcd, because PATH has no etcd. Get it with "apt-get install etcd-server" or "brew install etcd".`)
		variants = slices.DeleteFunc(variants, func(v variant) bool { return v.name == etcdName })
	case err != nil:
		return err
	default:
		defer server.stop()
	}

	fmt.Fprintf(os.Stderr, "providers: measuring %d providers, which takes up to 3 minutes\n", len(variants))
	columns, errs := make([]column, len(variants)), make([]error, len(variants))
	var running sync.WaitGroup
	for i, v := range variants {
		running.Go(func() {
			columns[i].variant = v
			if columns[i].result, errs[i] = (experiment{provider: v.name, etcd: server.address}).run(ctx); errs[i] != nil {
				errs[i] = fmt.Errorf("%s: %w", v.name, errs[i])
			}
		})
	}
	running.Wait()
	columns = slices.DeleteFunc(columns, func(c column) bool { return c.result == nil })
	if len(columns) > 0 {
		printTable(os.Stdout, columns)
		printConditions(os.Stdout, columns, server.version)
	}
	return errors.Join(errs...)
}
