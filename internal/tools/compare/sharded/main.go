// Command sharded measures the CPU time of a confirmed change in package sharded, beside a direct HTTP request without
// replication, and beside Redis with one replica and WAIT 1. It needs the program redis-server.
//
//	go run ./sharded
//	taskset -c 0 go run ./sharded             # on one core
//	go run ./sharded -profile udp/typed/64    # a CPU profile of one cell, in cpu.out
//	go run ./sharded -durable -each 3s        # 100,000 keys, synced by both replicas, in TMPDIR
//
// Each change sets one of 2,000 keys to 100 new bytes. Three members and all clients are in this process, on loopback. The
// CPU time is that of this process, and for Redis also that of its two servers. The rows take turns in several rounds,
// and the table shows medians.
//
// The performance target is that a typed change at the leaseholder takes at most twice the CPU time of the direct HTTP
// request. Many clients reach it, and a single one does not: see docs/benchmarks/sharding.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// clientCounts has the numbers of the clients that send at the same time.
var clientCounts = []int{1, 64}

// row is a way to make a change.
type row struct {
	name, label string // for -profile, and for the table
	// change sets a key for a client.
	change func(ctx context.Context, client int, key string, value []byte) error
	// otherCPU returns the CPU time of other processes so far. It may be nil.
	otherCPU func() (time.Duration, error)
	keys     []string
}

func (r row) cell(clients int) string { return fmt.Sprint(r.name, "/", clients) }

func main() {
	rounds := flag.Int("rounds", 5, "number of rounds")
	each := flag.Duration("each", 500*time.Millisecond, "time of each measurement")
	profile := flag.String("profile", "", "write a CPU profile of one cell, such as udp/typed/64")
	file := flag.String("o", "cpu.out", "the file for -profile")
	isDurable := flag.Bool("durable", false, "compare changes that both replicas sync to disk, with 64 clients")
	flag.Parse()
	with := withRows
	if *isDurable {
		with, clientCounts = withDurableRows, []int{64}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := with(ctx, func(rows []row, redisVersion string) error {
		if *profile != "" {
			return profileCell(ctx, rows, *profile, *file)
		}
		all, err := measureAll(ctx, rows, *rounds, *each)
		if err == nil {
			fmt.Printf("%s\nRedis %s, %s, %s/%s, %d CPUs\n", all.table(rows), redisVersion, runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
		}
		return err
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, "sharded:", err)
		os.Exit(1)
	}
}

// withRows runs all servers for the time of a function. The first row is the reference of all ratios.
func withRows(ctx context.Context, use func(rows []row, redisVersion string) error) error {
	folder, err := os.MkdirTemp("", "compare")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	redis, udp, quic := &redisPair{}, &cluster{network: "udp"}, &cluster{network: "quic"}
	defer redis.close()
	defer udp.close()
	defer quic.close()
	starting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := redis.start(starting, folder); err != nil {
		return err
	}
	if err := errors.Join(udp.start(starting, folder), quic.start(starting, folder)); err != nil {
		return err
	}
	return use(slices.Concat([]row{udp.directRow(), redis.row(udp.keys)}, udp.rows(), quic.rows()), redis.version)
}

// results has the result of each round for each cell.
type results map[string][]result

func measureAll(ctx context.Context, rows []row, rounds int, each time.Duration) (results, error) {
	all := results{}
	for round := range max(rounds, 1) {
		fmt.Fprintf(os.Stderr, "round %d of %d\n", round+1, rounds)
		for _, clients := range clientCounts {
			for _, r := range rows {
				got, err := r.measure(ctx, clients, each)
				if err != nil {
					return nil, fmt.Errorf("%s: %w", r.cell(clients), err)
				}
				all[r.cell(clients)] = append(all[r.cell(clients)], got)
			}
		}
	}
	return all, nil
}

func (all results) median(cell string, of func(result) float64) float64 {
	var values []float64
	for _, r := range all[cell] {
		values = append(values, of(r))
	}
	return benchreport.Median(values)
}

// table returns the medians. The columns × contain the CPU time divided by that of the first row.
func (all results) table(rows []row) string {
	cpu, rate := func(r result) float64 { return r.cpu }, func(r result) float64 { return r.rate }
	var b strings.Builder
	titles := []string{""}
	for _, clients := range clientCounts {
		titles = append(titles, fmt.Sprintf("%d at once: CPU, µs", clients), "×", "changes per s")
	}
	b.WriteString(benchreport.Header(titles...))
	for _, r := range rows {
		cells := []string{r.label}
		for _, clients := range clientCounts {
			used := all.median(r.cell(clients), cpu)
			ratio := used / all.median(rows[0].cell(clients), cpu)
			perSecond := all.median(r.cell(clients), rate)
			cells = append(cells, benchreport.Fixed(used, 0), benchreport.Fixed(ratio, 2), benchreport.Fixed(perSecond, 0))
		}
		b.WriteString(benchreport.Row(cells...))
	}
	return b.String()
}

// profileCell measures one cell for five seconds, and writes a CPU profile of this process to a file.
func profileCell(ctx context.Context, rows []row, cell, file string) error {
	var names []string
	for _, r := range rows {
		for _, clients := range clientCounts {
			names = append(names, r.cell(clients))
			if r.cell(clients) != cell {
				continue
			}
			out, err := os.Create(file)
			if err != nil {
				return err
			}
			if err = pprof.StartCPUProfile(out); err == nil {
				_, err = r.measure(ctx, clients, 5*time.Second)
				pprof.StopCPUProfile()
			}
			return errors.Join(err, out.Close())
		}
	}
	return fmt.Errorf("-profile %s: give one of %s", cell, strings.Join(names, ", "))
}
