//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
)

// This file takes a large map on disk through the steps of its life, and shows what each costs and how it delays other writes.

// emptyStoreBytes is the size up to which a store has no space to return: it allows for its logs.
const emptyStoreBytes = 32 << 20

// sizeRun is one run.
type sizeRun struct {
	*cluster
	// out gets the results.
	out io.Writer
	// steps has the names of the selected steps.
	steps      []string
	imports    int
	overwrites int
	// idle is the length of the step without work.
	idle time.Duration
	// findings has a problem for each kind of finding during the last row.
	findings map[string]string
	// failures has what fails the run at its end, but lets further steps go on.
	failures error
}

func measureSize(ctx context.Context, args []string, out io.Writer) error {
	r := sizeRun{out: out}
	data := dataset{isDurable: true, bytes: smallBytes, expires: time.Now().Add(24 * time.Hour)}
	flags := flag.NewFlagSet("size", flag.ExitOnError)
	choose(flags, &r.steps, "steps", "overwrite", "restart", "add", "export", "import", "expire", "forget")
	flags.IntVar(&data.keys, "keys", 1_000_000, "the number of keys")
	flags.IntVar(&r.imports, "imports", 100_000, "the greatest number of keys to import")
	flags.IntVar(&r.overwrites, "overwrites", 1_000_000, "the number of overwrites, which should fill the store's log several times")
	flags.DurationVar(&r.idle, "idle", 10*time.Second, "the time for which the other writes run alone")
	var o options
	if err := o.parse(flags, args); err != nil {
		return err
	}
	if min(data.keys, r.imports, r.overwrites) < 1 {
		return errors.New("-keys, -imports and -overwrites must be positive: use -steps to leave a step out")
	}
	if r.has("forget") && !r.has("expire") {
		return errors.New("the step forget needs expired keys: use -steps=expire,forget")
	}
	r.imports = min(r.imports, data.keys)
	fmt.Fprintf(out, "%d keys over %s; %s\n\n", data.keys, o.transport, environment())
	return withCluster(o, data, func(c *cluster) error {
		r.cluster = c
		err := r.runSteps(ctx)
		return errors.Join(r.failures, err)
	})
}

func (r *sizeRun) has(step string) bool { return slices.Contains(r.steps, step) }

func (r *sizeRun) runSteps(ctx context.Context) error {
	steps := []struct {
		isSelected bool
		run        func(context.Context) error
	}{
		{r.has("import"), r.prepareImport},
		{true, r.createMap},
		{true, r.seedStore},
		{r.has("overwrite"), r.overwriteStore},
		{true, r.start},
		{true, r.stayIdle},
		{r.has("restart"), r.restart},
		{r.has("add"), r.add},
		{r.has("export"), r.export},
		{r.has("import"), r.importBesidePuts},
		{r.has("expire"), r.expire},
		{r.has("forget"), r.forget},
	}
	for _, step := range steps {
		if !step.isSelected {
			continue
		}
		if err := step.run(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *sizeRun) importFile() string { return filepath.Join(r.dir, "import") }

// prepareImport exports a smaller map, which has other values for some of the keys.
func (r *sizeRun) prepareImport(ctx context.Context) error {
	data := r.dataset
	data.keys = r.imports
	return withCluster(r.options, data, func(c *cluster) error {
		if err := c.startHearsay(ctx); err != nil {
			return err
		}
		return c.client.call(ctx, "Export", r.importFile(), nil)
	})
}

func (r *sizeRun) seedStore(ctx context.Context) error {
	began := time.Now()
	if err := r.seed(ctx); err != nil {
		return err
	}
	size, err := diskBytes(r.storeDir(memberName(0)))
	fmt.Fprintf(r.out, "- Seeding a store took %.1f s, and %d bytes of disk for a key.\n", time.Since(began).Seconds(), size/int64(r.keys))
	return err
}

// overwriteStore measures one store in this process, because members would need many minutes to reach the steady state.
func (r *sizeRun) overwriteStore(ctx context.Context) error {
	return withStore(r.storeDir(memberName(0)), func(store *diskstore.Store) error {
		if err := r.overwrite(ctx, store, r.overwrites/3); err != nil { // so that checkpoints have begun
			return err
		}
		limit := watchDevice(r.dir)
		before, beforeErr := usageOf(os.Getpid())
		writeErr := r.overwrite(ctx, store, r.overwrites)
		after, afterErr := usageOf(os.Getpid())
		if err := errors.Join(beforeErr, writeErr, afterErr); err != nil {
			return err
		}
		used := limit(after.minus(before))
		written := float64(used.written) / float64(r.overwrites)
		fmt.Fprintf(r.out, "- An overwrite in one store writes %.0f bytes, %.1f times its size, and takes %d µs of CPU.\n",
			written, written/(keyBytes+smallBytes), used.cpu.Microseconds()/int64(r.overwrites))
		return nil
	})
}

// start starts the members on the seeded stores, and checks that they can read the keys.
func (r *sizeRun) start(ctx context.Context) error {
	if err := r.copySeeded(); err != nil {
		return err
	}
	used, err := r.measure(ctx, "start", func() error { return r.startAllMembers(ctx, r.keys+lightKeys) })
	if err != nil {
		return err
	}
	heap, disk, err := r.sizes(ctx)
	if err != nil {
		return err
	}
	stored := replicas * int64(r.keys+lightKeys)
	fmt.Fprintf(r.out, "- Starting all members took %.1f s. Each then has %d bytes of heap and %d of disk for a key.\n\n",
		used.took.Seconds(), heap/stored, disk/stored)
	fmt.Fprint(r.out, benchreport.HeaderWithText([]int{0, 11}, "Step", "Seconds", "CPU, s", "Sent, MB", "Written, MB",
		"Heap, MB", "Disk, MB", "Other writes that failed", "p50, ms", "p99, ms", "Max, ms", "Findings"))
	return r.client.call(ctx, "Run", Load{Clients: 64, Keys: min(r.keys, 2000), Bytes: r.bytes, Request: get}, nil)
}

// sizes returns the bytes of live heap and of disk, for all members together.
func (r *sizeRun) sizes(ctx context.Context) (heap, disk int64, err error) {
	heaps, heapErr := askAll[int64](ctx, r.members(), "Heap", none{})
	for _, bytes := range heaps {
		heap += bytes
	}
	disk, err = r.storeBytes()
	return heap, disk, errors.Join(heapErr, err)
}

func (r *sizeRun) storeBytes() (sum int64, err error) {
	for _, m := range r.members() {
		bytes, err := diskBytes(r.storeDir(m.name))
		if err != nil {
			return 0, err
		}
		sum += bytes
	}
	return sum, nil
}

func (r *sizeRun) takeFindings(ctx context.Context) error {
	all, err := askAll[map[string]string](ctx, r.members(), "TakeFindings", none{})
	r.findings = map[string]string{}
	for _, problems := range all {
		maps.Copy(r.findings, problems)
	}
	return err
}

// row does some work under the light load, and prints its row even if the work fails.
func (r *sizeRun) row(ctx context.Context, name string, work func() error) error {
	if err := errors.Join(r.takeFindings(ctx), r.client.call(ctx, "BeginLightLoad", none{}, nil)); err != nil {
		return err
	}
	used, workErr := r.measure(ctx, name, work)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	var light Outcome
	lightErr := r.client.call(ctx, "EndLightLoad", none{}, &light)
	findingsErr := r.takeFindings(ctx)
	heap, disk, sizesErr := r.sizes(ctx)
	fmt.Fprint(r.out, benchreport.Row[any](name, benchreport.Fixed(used.took.Seconds(), 1), benchreport.Fixed(used.cpu.Seconds(), 1),
		used.sent/1e6, used.written/1e6, heap/1e6, disk/1e6, fmt.Sprint(light.Failures, " of ", light.Requests),
		millis(light.P50), millis(light.P99), millis(light.Max), strings.Join(slices.Sorted(maps.Keys(r.findings)), ", ")))
	if err := light.err(); err != nil {
		r.failures = errors.Join(r.failures, fmt.Errorf("%s: %w", name, err))
	}
	if err := errors.Join(workErr, lightErr, findingsErr, sizesErr); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// rowWithoutFindings is row for work during which a finding fails the run.
func (r *sizeRun) rowWithoutFindings(ctx context.Context, name string, work func() error) error {
	err := r.row(ctx, name, work)
	for kind, problem := range r.findings {
		r.failures = errors.Join(r.failures, fmt.Errorf("%s has caused the finding %s: %s", name, kind, problem))
	}
	return err
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}

func (r *sizeRun) stayIdle(ctx context.Context) error {
	return r.row(ctx, "idle", func() error { return sleep(ctx, r.idle) })
}

// restart stops a member, lets it miss writes in all shards, and starts it again.
func (r *sizeRun) restart(ctx context.Context) error {
	m := r.members()[replicas-1]
	err := r.row(ctx, "stop", func() error {
		if err := m.call(ctx, "Stop", none{}, nil); err != nil {
			return err
		}
		return errors.Join(r.kill(m), r.client.call(ctx, "Run", allLightKeys, nil))
	})
	if err != nil {
		return err
	}
	return r.row(ctx, "restart", func() error { return r.join(ctx, m.name) })
}

func (r *sizeRun) add(ctx context.Context) error {
	return r.row(ctx, "add", func() error { return r.join(ctx, memberName(replicas)) })
}

// join starts a member, and waits until it has its replicas and the others have dropped what they no longer need.
func (r *sizeRun) join(ctx context.Context, name string) error {
	if err := r.startMembers(ctx, name); err != nil {
		return err
	}
	return r.awaitSettled(ctx, r.keys+lightKeys)
}

func (r *sizeRun) export(ctx context.Context) error {
	return r.row(ctx, "export", func() error { return r.transfer(ctx, "Export", os.DevNull, r.keys+lightKeys) })
}

// transfer runs an export or an import on the first member, and checks the number of keys.
func (r *sizeRun) transfer(ctx context.Context, method, file string, want int) error {
	var got int
	err := r.members()[0].call(ctx, method, file, &got)
	if err == nil && got != want {
		return fmt.Errorf("it has %d keys instead of %d", got, want)
	}
	return err
}

// importBesidePuts writes the same keys twice from the same member.
func (r *sizeRun) importBesidePuts(ctx context.Context) error {
	load := Load{Clients: bulkClients, First: -lightKeys, Keys: r.imports + lightKeys, Bytes: r.bytes}
	err := r.row(ctx, "puts", func() error { return r.members()[0].call(ctx, "Run", load, nil) })
	if err != nil {
		return err
	}
	return r.row(ctx, "import", func() error { return r.transfer(ctx, "Import", r.importFile(), load.Keys) })
}

// expire gives all keys the same expiry, and then waits until all replicas have deleted all values.
func (r *sizeRun) expire(ctx context.Context) error {
	const timePerPut = 300 * time.Microsecond // about twice what it takes
	at := time.Now().Add(5*time.Second + time.Duration(r.keys)*timePerPut)
	if _, err := askAll[none](ctx, r.members(), "ResetDeleted", none{}); err != nil {
		return err
	}
	if err := r.client.call(ctx, "SetExpiry", Expiry{Keys: r.keys, At: at}, nil); err != nil {
		return err
	}
	if err := sleep(ctx, time.Until(at)); err != nil {
		return err
	}
	return r.rowWithoutFindings(ctx, "expire", func() error {
		return r.await(ctx, func() error {
			status, err := r.status(ctx)
			if err == nil && status.Deleted < replicas*r.keys {
				return fmt.Errorf("only %d of %d values are deleted", status.Deleted, replicas*r.keys)
			}
			return err
		})
	})
}

// forget waits until the tombstones are gone, and then until the stores are smaller than half of the data that they had.
func (r *sizeRun) forget(ctx context.Context) error {
	err := r.rowWithoutFindings(ctx, "forget", func() error { return r.awaitSettled(ctx, lightKeys) })
	if err != nil {
		return err
	}
	limit := int64(r.keys)*replicas*(keyBytes+smallBytes)/2 + int64(len(r.members()))*emptyStoreBytes
	return r.rowWithoutFindings(ctx, "shrink", func() error {
		return r.await(ctx, func() error {
			size, err := r.storeBytes()
			if err == nil && size > limit {
				return fmt.Errorf("the stores still take %d MB, which is more than %d", size/1e6, limit/1e6)
			}
			return err
		})
	})
}
