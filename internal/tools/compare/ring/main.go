// Command ring measures the traffic of two ways to distribute keys over members: hearsay's package
// placement, and the hash ring of grafana/dskit, which Mimir, Loki, Tempo and Pyroscope use.
//
//	go run . -n 16,48
//
// All nodes run in one process, and nothing changes while it measures. The ring has the settings of
// Mimir's ingesters: 512 tokens for each member, and a heartbeat every 15 seconds. The program is a
// module of its own, because dskit needs a fork of memberlist.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"time"
)

// cluster is a running cluster.
type cluster interface {
	// sent returns the bytes that all nodes have sent, without the headers of UDP and TCP.
	sent() float64
	stop()
}

func main() {
	sizes := flag.String("n", "16,48", "numbers of nodes, comma-separated")
	settle := flag.Duration("settle", 20*time.Second, "time from the start of a cluster to the measurement")
	window := flag.Duration("window", 45*time.Second, "time to measure")
	flag.Parse()
	if err := compare(context.Background(), *sizes, *settle, *window); err != nil {
		fmt.Fprintln(os.Stderr, "ring:", err)
		os.Exit(1)
	}
}

// compare prints a table with a line for each size.
func compare(ctx context.Context, sizes string, settle, window time.Duration) error {
	fmt.Println("| nodes | ring, B/s per node | placement, B/s per node | × |\n|---:|---:|---:|---:|")
	for word := range strings.SplitSeq(sizes, ",") {
		n, err := strconv.Atoi(word)
		if err != nil || n < 2 {
			return fmt.Errorf("-n %s: give numbers from 2, such as 16,48", sizes)
		}
		var rates []float64
		for _, start := range []func(context.Context, int) (cluster, error){startRing, startPlacement} {
			c, err := start(ctx, n)
			if err != nil {
				return err
			}
			rates = append(rates, measure(c, settle, window)/float64(n))
			c.stop()
		}
		fmt.Printf("| %d | %.0f | %.0f | %.0f |\n", n, rates[0], rates[1], rates[0]/rates[1])
	}
	fmt.Printf("\ndskit %s, %s, %s/%s, %d CPUs\n", version("github.com/grafana/dskit"), runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
	return nil
}

// measure returns the bytes per second that a cluster sends.
func measure(c cluster, settle, window time.Duration) float64 {
	time.Sleep(settle)
	before, begin := c.sent(), time.Now()
	time.Sleep(window)
	return (c.sent() - before) / time.Since(begin).Seconds()
}

// version returns the version of a module in this program.
func version(module string) string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, m := range build.Deps {
			if m.Path == module {
				return m.Version
			}
		}
	}
	return "?"
}
