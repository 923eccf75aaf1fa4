// Command state measures package clusterstate. It prints each figure beside its target, and compares four of them with the
// key-value store of grafana/dskit on memberlist, which Mimir, Loki and Tempo use.
//
//	go run .                               # all parts
//	go run . -parts writes -n 16,128,1000
//	go run . -parts repair,joins -entries 10000
//
// An entry has a key of 16 bytes, and a value of 100 random bytes. dskit compresses its messages, so values that repeat
// would favour it. All members run in one process. The parts dskit, joins and reads need a machine without other load.
//
// The program is a module of its own, because dskit needs a fork of memberlist.
//
// # Performance targets
//
// The column "bar" has the targets. A miss is marked in its row and listed at the end, and does not change the exit code.
//
//   - An idle member sends no more than one without a store.
//   - Among up to 128 members, a write costs 1,000 bytes per member and arrives within 25 ms. For a value of 1,000 bytes,
//     the targets are 2,200 bytes and 60 ms.
//   - At 1,000 and 10,000 writes a second, a write costs 280 and 200 bytes per member.
//   - A join takes 1 s per 100,000 entries. Ten times the entries take at most 12 times the time and memory.
//   - An entry has 160 bytes of overhead, and a read takes at most twice as long as in a sync.Map.
//   - Two identical members reconcile in one call. They miss this, with three calls, while both are still loading.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// barEntries is the number of entries for which the bars hold.
const barEntries = 100_000

// run has the settings of one run, and its misses.
type run struct {
	ctx     context.Context
	entries int
	sizes   []int
	// folder has the files of the stores.
	folder string
	misses []string
}

type part struct {
	name    string
	measure func(*run)
}

var parts = []part{
	{"writes", (*run).writes}, {"load", (*run).load}, {"repair", (*run).repair}, {"far", (*run).farJoin},
	{"memory", (*run).memory}, {"reads", (*run).reads}, {"joins", (*run).joins}, {"dskit", (*run).dskit},
}

func main() {
	var names []string
	for _, p := range parts {
		names = append(names, p.name)
	}
	chosen := flag.String("parts", strings.Join(names, ","), "the parts to measure, comma-separated")
	sizes := flag.String("n", "16,128", "numbers of members for the part writes, comma-separated; 1000 takes minutes")
	entries := flag.Int("entries", barEntries, "entries of a large state; the bars are for the default")
	flag.Parse()

	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	r := &run{ctx: ctx, entries: *entries}
	for word := range strings.SplitSeq(*sizes, ",") {
		n, err := strconv.Atoi(word)
		r.sizes = append(r.sizes, n)
		if err != nil || n < 2 {
			refuse("-n %s: give numbers from 2, such as 16,128", *sizes)
		}
	}
	if r.entries < 1000 {
		refuse("-entries %d: give at least 1000", r.entries)
	}
	var selected []part
	for name := range strings.SplitSeq(*chosen, ",") {
		i := slices.Index(names, name)
		if i < 0 {
			refuse("-parts %s: choose among %s", *chosen, strings.Join(names, ","))
		}
		selected = append(selected, parts[i])
	}
	r.measure(selected)
}

func (r *run) measure(selected []part) {
	r.folder = must(os.MkdirTemp("", "compare-state"))
	defer os.RemoveAll(r.folder)
	begin := time.Now()
	for _, p := range selected {
		p.measure(r)
		runtime.GC()
	}
	fmt.Printf("\n%s, %s/%s, %d CPUs, %.0f s. Missed bars: %d\n", runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU(),
		time.Since(begin).Seconds(), len(r.misses))
	for _, miss := range r.misses {
		fmt.Println("-", miss)
	}
}

func refuse(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "state: "+format+"\n", args...)
	os.Exit(2)
}

// check ends the run after an error. No measurement has a use for one, and the stack tells which has failed.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
