// Command topics compares package topic with nats-server and its Go client. Each member is a process on loopback that
// subscribes to one topic. Neither product encrypts. It needs Linux, and nats-server in PATH.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// product is one side of the comparison.
type product string

const (
	productHearsay product = "hearsay"
	productNATS    product = "NATS"
)

// shape is the size of a cluster. The publishers are among the members, and share the rate.
type shape struct{ members, publishers int }

var (
	shapes    = flag.String("shapes", "8/1,8/8,128/1", "clusters, each as members/publishers")
	rounds    = flag.Int("rounds", 3, "rounds for each product; the table has their medians and ranges")
	rate      = flag.Int("rate", 2000, "messages a second, of all publishers together")
	roundTime = flag.Duration("each", 2*time.Second, "length of a round")
	asMember  = flag.String("member", "", "run as one member of this product; the comparison sets it")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	run := compare
	if *asMember != "" {
		run = serveMember
	}
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "topics:", err)
		os.Exit(1)
	}
}

func compare(ctx context.Context) error {
	var all []shape
	for text := range strings.SplitSeq(*shapes, ",") {
		var s shape
		if _, err := fmt.Sscanf(text, "%d/%d", &s.members, &s.publishers); err != nil || s.members < 2 || s.publishers < 1 || s.publishers > s.members {
			return fmt.Errorf("-shapes has %q: give at least two members, and how many of them publish, such as 8/1", text)
		}
		all = append(all, s)
	}
	if *rounds < 1 || *rate < 1 || *roundTime < time.Second {
		return errors.New("give at least -rounds 1, -rate 1 and -each 1s")
	}
	version, err := exec.CommandContext(ctx, "nats-server", "-v").Output()
	if err != nil {
		return fmt.Errorf("%w: run go install github.com/nats-io/nats-server/v2@v2.15.3, and put Go's bin folder into PATH", err)
	}
	fmt.Printf("%d messages of %d bytes a second\n", *rate, messageBytes)
	fmt.Printf("%snats-server %s, nats.go v%s, %s\n\n",
		benchreport.MeasuredWith, benchreport.VersionIn(version), nats.Version, benchreport.Environment())
	titles := []string{"Members", "Publishers", "System",
		"CPU per message, µs", "Publish: p50, µs", "p99, µs", "Delivery: p50, ms", "p99, ms", "Missing"}
	fmt.Print(benchreport.HeaderWithText([]int{2}, titles...))
	for _, s := range all {
		if err := compareShape(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// compareShape alternates between the products, and prints a row for each.
func compareShape(ctx context.Context, s shape) error {
	products, results := []product{productHearsay, productNATS}, map[product][]result{}
	for range *rounds {
		for _, p := range products {
			r, err := runRound(ctx, p, s)
			if err != nil {
				return fmt.Errorf("%s with %d members: %w", p, s.members, err)
			}
			results[p] = append(results[p], r)
		}
	}
	for _, p := range products {
		printRow(p, s, results[p])
	}
	return nil
}

func printRow(p product, s shape, results []result) {
	cell := func(unit time.Duration, of func(result) time.Duration) string {
		return benchreport.SpreadOf(results, func(r result) float64 { return float64(of(r)) / float64(unit) })
	}
	lost := 0
	for _, r := range results {
		lost += r.lost
	}
	cells := []any{s.members, s.publishers, p,
		cell(time.Microsecond, func(r result) time.Duration { return r.cpu }),
		cell(time.Microsecond, func(r result) time.Duration { return benchreport.Percentile(r.publishing, 50) }),
		cell(time.Microsecond, func(r result) time.Duration { return benchreport.Percentile(r.publishing, 99) }),
		cell(time.Millisecond, func(r result) time.Duration { return benchreport.Percentile(r.delivery, 50) }),
		cell(time.Millisecond, func(r result) time.Duration { return benchreport.Percentile(r.delivery, 99) }),
		lost}
	fmt.Print(benchreport.Row(cells...))
}
