//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
	"github.com/hearsay-gossip/hearsay/internal/tools/compare/etcd"
)

// This file compares the systems. For each dataset, one system after the other starts, is filled, and takes the same load.

const (
	// largeKeys is the number of keys with large values.
	largeKeys = 2000
	// maxClients keeps the connections to Redis below the usual limit of open files.
	maxClients = 1000
	// manyClients is the number of clients that use many keys in a request.
	manyClients = 8
	// syncedFactor is how much longer small puts on disk run than other rows, so that they include checkpoints.
	syncedFactor = 5
)

// systems has what can be compared, by name.
var systems = map[string]struct {
	// findProgram returns the path of the server. It is nil for hearsay.
	findProgram func(context.Context) (string, error)
	// start starts the servers and the client, and stores the dataset.
	start func(*cluster, context.Context) error
	// startServices starts an empty store, and the HTTP service at each address.
	startServices func(c *cluster, ctx context.Context, addresses []string) error
}{
	"hearsay": {nil, (*cluster).startHearsay, (*cluster).startHearsayServices},
	"etcd":    {etcd.Build, (*cluster).startEtcd, (*cluster).startEtcdServices},
	"redis":   {findRedis, (*cluster).startRedis, (*cluster).startRedisServices},
}

// comparison is one run. Its fields are the flags with their names.
type comparison struct {
	options
	systems, stores, requests []string
	keys                      []int
	clients, rounds           int
	each                      time.Duration
}

func (r *comparison) parse(args []string) error {
	flags := flag.NewFlagSet("compare", flag.ExitOnError)
	choose(flags, &r.stores, "stores", "disk", "memory")
	choose(flags, &r.requests, "requests", "put", "get", "put-many", "get-many", "page", "feed", "large")
	keys := flags.String("keys", "100000,1000000", "a `list` of the numbers of keys")
	if err := r.parseWithLoad(flags, args); err != nil {
		return err
	}
	for text := range strings.SplitSeq(*keys, ",") {
		count, err := strconv.Atoi(text)
		if err != nil || count < 1 {
			return fmt.Errorf("-keys has %q: give positive numbers, such as 1000,50000", text)
		}
		r.keys = append(r.keys, count)
	}
	if !slices.Contains(r.stores, "disk") {
		r.systems = withoutEtcd(r.systems)
	}
	if len(r.systems) == 0 {
		return errors.New("etcd has no store in memory: use -stores=disk")
	}
	return nil
}

// parseWithLoad adds the flags that choose the systems and their load, and parses all.
func (r *comparison) parseWithLoad(flags *flag.FlagSet, args []string) error {
	choose(flags, &r.systems, "systems", "hearsay", "etcd", "redis")
	flags.IntVar(&r.clients, "clients", 64, "the number of concurrent requests")
	flags.IntVar(&r.rounds, "rounds", 1, "measure each row this often, and print the medians with their ranges")
	flags.DurationVar(&r.each, "each", 3*time.Second, "the time of a round; small puts on disk take five times as long")
	if err := r.options.parse(flags, args); err != nil {
		return err
	}
	if r.clients < 1 || r.clients > maxClients {
		return fmt.Errorf("-clients is %d: give 1 to %d", r.clients, maxClients)
	}
	if r.rounds < 1 || r.each < time.Millisecond {
		return errors.New("nothing would be measured: give at least -rounds=1 and -each=1ms")
	}
	return nil
}

func withoutEtcd(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "etcd" })
}

func compare(ctx context.Context, args []string, out io.Writer) error {
	var r comparison
	if err := r.parse(args); err != nil {
		return err
	}
	versions, err := r.findPrograms(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%d clients\n%s%s%s\n\n", r.clients, benchreport.MeasuredWith, versions, environment())
	fmt.Fprint(out, benchreport.HeaderWithText([]int{0, 2, 3},
		"Store", "Keys", "System", "Request", "Per second", "CPU, µs", "p50, ms", "p99, ms", "Bytes written"))
	for _, data := range r.datasets() {
		names := r.systems
		if !data.isDurable {
			names = withoutEtcd(names)
		}
		for _, name := range names {
			err := withCluster(r.options, data, func(c *cluster) error { return r.measureSystem(ctx, c, name, out) })
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// findPrograms sets r.programs, and returns their versions. So a missing one is noticed before any time is spent.
func (r *comparison) findPrograms(ctx context.Context) (versions string, err error) {
	r.programs = map[string]string{}
	for _, name := range r.systems {
		find := systems[name].findProgram
		if find == nil {
			continue
		}
		r.programs[name], err = find(ctx)
		if err != nil {
			return "", err
		}
		printed, err := exec.CommandContext(ctx, r.programs[name], "--version").Output()
		if err != nil {
			return "", fmt.Errorf("%s does not tell its version: %w", r.programs[name], err)
		}
		versions += name + " " + benchreport.VersionIn(printed) + ", "
	}
	return versions, nil
}

func (r *comparison) datasets() (all []dataset) {
	for _, store := range r.stores {
		for _, keys := range r.keys {
			all = append(all, dataset{isDurable: store == "disk", keys: keys, bytes: smallBytes})
		}
		all = append(all, dataset{isDurable: store == "disk", keys: largeKeys, bytes: largeBytes})
	}
	return slices.DeleteFunc(all, func(d dataset) bool { return len(r.requestsFor(d)) == 0 })
}

// requestsFor returns the selected requests that have a dataset's size of values.
func (r *comparison) requestsFor(d dataset) []string {
	return slices.DeleteFunc(slices.Clone(r.requests), func(name string) bool { return (name == "large") != (d.bytes == largeBytes) })
}

func (r *comparison) measureSystem(ctx context.Context, c *cluster, system string, out io.Writer) error {
	if c.bytes == largeBytes {
		c.transport = "tcp"
	}
	if system != "hearsay" {
		c.profiles = ""
	}
	if err := systems[system].start(c, ctx); err != nil {
		return err
	}
	for _, request := range r.requestsFor(c.dataset) {
		if isMany(request) && system != "hearsay" || system == "redis" && (request == "page" || request == "feed") {
			continue
		}
		all, err := r.measureRequest(ctx, c, request)
		if err != nil {
			return err
		}
		switch {
		case request == "large":
			request = "put of 16 KiB"
		case request == "page":
			request = fmt.Sprintf("page of %d keys", manyKeys)
		case request == "feed":
			request = "one put, until a feed has it"
		case isMany(request):
			request = fmt.Sprintf("%s, each of %d keys", strings.TrimSuffix(request, "-many"), manyKeys)
		}
		fmt.Fprint(out, benchreport.Row[any](c.store(), c.keys, system, request, benchreport.SpreadOf(all, round.rate),
			benchreport.SpreadOf(all, round.cpuMicros), benchreport.SpreadOf(all, round.p50Millis),
			benchreport.SpreadOf(all, round.p99Millis), benchreport.SpreadOf(all, round.bytesWritten)))
	}
	return nil
}

func isMany(request string) bool { return strings.HasSuffix(request, "-many") }

// round is one measurement, with at least one request.
type round struct {
	Outcome
	cost
}

// The figures of a round. CPU time and bytes are for one request.

func (r round) rate() float64         { return float64(r.PerSecond) }
func (r round) cpuMicros() float64    { return r.cpu.Seconds() * 1e6 / float64(r.Requests) }
func (r round) p50Millis() float64    { return r.P50.Seconds() * 1e3 }
func (r round) p99Millis() float64    { return r.P99.Seconds() * 1e3 }
func (r round) bytesWritten() float64 { return float64(r.written / int64(r.Requests)) }

// measureRequest returns the rounds of all clients.
func (r *comparison) measureRequest(ctx context.Context, c *cluster, request string) ([]round, error) {
	load := Load{Clients: r.clients, Keys: c.keys, Bytes: c.bytes, Request: Request(request), Duration: r.each}
	switch load.Request {
	case "large":
		load.Request = put
	case put:
		if c.isDurable {
			load.Duration *= syncedFactor
		}
	case putMany, getMany, page:
		load.Clients = min(r.clients, manyClients)
	case feed:
		load.Clients = 1
	}
	return r.measureLoad(ctx, c, fmt.Sprintf("%s-%d-%s", c.store(), c.keys, request), load)
}

// measureLoad warms the cluster up, and returns the rounds. name is for the CPU profiles.
func (r *comparison) measureLoad(ctx context.Context, c *cluster, name string, load Load) ([]round, error) {
	warmUp := load
	warmUp.Duration = r.each / 4
	if err := c.client.call(ctx, "Run", warmUp, nil); err != nil {
		return nil, err
	}
	var rounds []round
	for range r.rounds {
		var outcome Outcome
		used, err := c.measure(ctx, name, func() error { return c.client.call(ctx, "Run", load, &outcome) })
		if err != nil {
			return nil, err
		}
		if isMany(string(load.Request)) { // the figures are for one key
			outcome.Requests *= manyKeys
			outcome.PerSecond *= manyKeys
		}
		rounds = append(rounds, round{outcome, used})
	}
	return rounds, nil
}

func (d dataset) store() string {
	if d.isDurable {
		return "disk"
	}
	return "memory"
}

// fillBatch is the number of keys in one request that fills etcd or Redis.
func (d dataset) fillBatch() int { return (256 << 10) / d.bytes }

// fill passes all keys to put, in batches.
func (d dataset) fill(ctx context.Context, put func(keys []string) error) error {
	for first := 0; first < d.keys; first += d.fillBatch() {
		keys := make([]string, min(d.fillBatch(), d.keys-first))
		for i := range keys {
			keys[i] = keyOf(first + i)
		}
		if err := cmp.Or(put(keys), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}
