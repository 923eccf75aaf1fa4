// Command cluster runs the same experiment with a cluster of hearsay and with one of hashicorp's
// memberlist, on real sockets, and prints the results as tables.
//
//	go run ./cluster -n 16,128
//
// Each cluster runs alone in a process of its own, with the default configuration of its library:
// memberlist's LAN configuration over UDP and TCP, and hearsay over UDP. Both run in plaintext and
// encrypted, and hearsay also over QUIC and TCP. Their datagrams and payload are envelopes, without TLS.
//
// The variants take turns in several rounds, and the tables show medians. Every round
// measures how the nodes join. The first round also measures everything else. With -repeat, every
// round does. With -data, the samples of a complete run are saved for "make plots"; .ci/figures has
// the command behind the published results.
//
//	go run ./cluster -speed          # calls, with caller and receiver in one process
//	go run ./cluster -speed -apart   # the same in two processes
//
// compares the CPU time and the rate of hearsay's calls with those of gRPC, and of quic-go without hearsay ("bare").
// Of the flags for clusters, only -rounds applies. The lines below the table give the targets. Not all of them are
// reached: see docs/benchmarks/data.md. Targets do not affect the exit code.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

func main() {
	receiveIfChild()
	var c comparison
	sizes := flag.String("n", "16,128", "numbers of nodes, comma-separated")
	flag.IntVar(&c.rounds, "rounds", 3, "number of rounds")
	flag.DurationVar(&c.full.Quiet, "quiet", 8*time.Second, "time to measure the cluster without updates")
	flag.IntVar(&c.full.Updates, "updates", 6, "number of updates")
	flag.IntVar(&c.full.Leaves, "leaves", 3, "number of nodes that leave, one after the other")
	flag.IntVar(&c.full.Crashes, "crashes", 3, "number of nodes that crash, at the same time")
	flag.StringVar(&c.only, "only", "", `run one variant, such as "hearsay" or "hearsay, QUIC"`)
	flag.BoolVar(&c.encrypted, "encrypted", false, "skip the plaintext variants")
	flag.BoolVar(&c.repeat, "repeat", false, "measure everything in every round, not only in the first")
	flag.Func("detail", "measure idle cost, large updates and leaves only at these `sizes` (default all)", func(list string) (err error) {
		c.detailed, err = parseSizes(list)
		return err
	})
	flag.StringVar(&c.data, "data", "", "write all samples to this JSON `file`")
	speed := flag.Bool("speed", false, "compare calls with gRPC and bare quic-go")
	rows := speedRows
	flag.Func("row", "beside gRPC, measure only the row with this `name`: small, medium, large, requests or responses", func(name string) error {
		i := slices.IndexFunc(speedRows, func(r speedRow) bool { return r.name == name })
		if i < 0 {
			return errors.New("there is no such row")
		}
		rows = speedRows[i : i+1]
		return nil
	})
	isApart := flag.Bool("apart", false, "beside gRPC, run the receiver in a process of its own")
	planned := flag.String("plan", "", "run one cluster that is described by this JSON, and print its measurements (used for child processes)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	columns := speedColumns
	if *isApart {
		columns = inTwoProcesses(columns)
	}
	var err error
	switch c.sizes, err = parseSizes(*sizes); {
	case err != nil:
		err = fmt.Errorf("-n %s: %w", *sizes, err)
	case c.only != "" && !slices.ContainsFunc(variants, func(v variant) bool { return v.String() == c.only }):
		err = fmt.Errorf("-only %q: give one of %q", c.only, variants)
	case *planned != "":
		err = runPlan(*planned)
	case *speed:
		err = compareSpeed(ctx, columns, rows, c.rounds)
	default:
		err = c.run(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

// comparison describes all runs.
type comparison struct {
	sizes     []int
	rounds    int
	only      string
	encrypted bool
	repeat    bool
	detailed  []int // nil means all sizes
	data      string
	// full is the plan at the detailed sizes.
	full plan
}

// minSize is the minimum number of nodes. Some must remain to see the others leave.
const minSize = 4

func parseSizes(list string) (sizes []int, _ error) {
	for word := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(word))
		if err != nil || n < minSize {
			return nil, fmt.Errorf("give numbers from %d, such as 16,128", minSize)
		}
		sizes = append(sizes, n)
	}
	return sizes, nil
}

// run prints a table for each size. If it is interrupted, it prints the results so far.
func (c *comparison) run(ctx context.Context) error {
	defer fmt.Println(benchreport.Environment(nameMemberlist))
	begin := time.Now()
	data := newDataFile(os.Args[1:], begin)
	for _, n := range c.sizes {
		results := map[variant]samples{}
		for _, v := range variants {
			results[v] = samples{}
		}
		err := c.runSize(n, func(v variant, p plan) error {
			fmt.Fprintf(os.Stderr, "%4.0f s: %d nodes, %v\n", time.Since(begin).Seconds(), n, v)
			got, err := runChild(ctx, p)
			results[v].merge(got)
			return err
		})
		fmt.Printf("### %d nodes\n\n%s\n", n, table(variants, rows, results))
		if err != nil {
			return err
		}
		data.add(n, results)
	}
	return data.write(c.data)
}

// runSize runs all variants in each round.
func (c *comparison) runSize(n int, run func(variant, plan) error) error {
	for round := range c.rounds {
		for _, v := range variants {
			if c.only != "" && c.only != v.String() || c.encrypted && !v.sealed && !v.hasCertificates() {
				continue
			}
			if err := run(v, c.plan(v, n, round)); err != nil {
				return fmt.Errorf("%d nodes, %v: %w", n, v, err)
			}
		}
	}
	return nil
}

func (c *comparison) plan(v variant, n, round int) plan {
	var p plan
	switch {
	case round > 0 && !c.repeat: // only the join is measured
	case c.detailed == nil || slices.Contains(c.detailed, n):
		p = c.full
	default:
		p = plan{Updates: c.full.Updates, Crashes: c.full.Crashes, SkipWrites: true}
	}
	p.Leaves, p.Crashes = min(p.Leaves, n/minSize), min(p.Crashes, n/minSize)
	p.Library, p.Sealed, p.Size = v.library, v.sealed, n
	return p
}

// runChild runs a cluster in a process of its own, so that the memory, timers and goroutines of
// another one do not affect it.
func runChild(ctx context.Context, p plan) (samples, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	planned, err := json.Marshal(p)
	if err != nil {
		return nil, err
	}
	child := exec.CommandContext(ctx, program, "-plan", string(planned))
	child.Stderr = os.Stderr
	printed, err := child.Output()
	if err != nil {
		return nil, err
	}
	var got samples
	return got, json.Unmarshal(printed, &got)
}

// runPlan runs in the child process.
func runPlan(planned string) error {
	var p plan
	if err := json.Unmarshal([]byte(planned), &p); err != nil {
		return fmt.Errorf("-plan: %w", err)
	}
	got, err := runCluster(p)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(got)
}
