package main

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// heap returns the bytes that are in use.
func heap() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // it empties the pools
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

func (r *run) memory() {
	figures(fmt.Sprintf("The heap of a member that writes %s keys.", count(r.entries)))
	m, random := r.startHearsay("n0", nil), rand.New(rand.NewPCG(1, 2))
	defer m.stop()
	before := heap()
	perEntry := func() float64 { return (heap()-before)/float64(r.entries) - keyBytes - valueBytes }
	for i := range r.entries {
		check(m.Set(keyOf(i), valueOf(i, valueBytes)))
	}
	r.figure("B per entry, besides key and value", perEntry(), 160)
	for i := range 3 * r.entries {
		check(m.Set(keyOf(random.IntN(r.entries)), valueOf(i, valueBytes)))
	}
	r.figure("B per entry, after three times as many replacements", perEntry(), 160)
}

func (r *run) joins() {
	figures("A member joins over UDP on loopback. Both ends share the process. Each figure is the median of three joins.")
	small, smallHeap := r.join(r.entries)
	r.figure("join with "+count(r.entries)+" entries, s", small.took.Seconds(), 1)
	r.figure("join with "+count(r.entries)+" entries, B per entry", small.bytes/float64(r.entries), 160)
	large, largeHeap := r.join(10 * r.entries)
	r.figure("join with "+count(10*r.entries)+" entries, s", large.took.Seconds(), 10)
	r.figure("ten times the entries, times the time", large.took.Seconds()/small.took.Seconds(), 12)
	r.figure("ten times the entries, times the memory", largeHeap/smallHeap, 12)
}

// join returns the cost from the start of a member until it is loaded, with the bytes until all is calm, and the heap
// that it keeps.
func (r *run) join(entries int) (c cost, kept float64) {
	h := newHistory(entries, 0, 100)
	source := r.startHearsay("source", h)
	defer source.stop()
	var costs []cost
	var heaps []float64
	for i := range 3 {
		heapBefore, before, begin := heap(), source.sent(), time.Now()
		m := r.startHearsay(fmt.Sprint("n", i), nil, source.address()).(*hearsayMember)
		took := time.Since(begin)
		group{source, m}.awaitCalm()
		costs, heaps = append(costs, cost{took, group{source, m}.sent() - before}), append(heaps, heap()-heapBefore)
		verify(m.Get, h.live)
		check(m.store.Close(r.ctx))
		check(m.node.Leave(r.ctx))
	}
	return medianCost(costs), benchreport.Median(heaps)
}

func (r *run) reads() {
	figures("Reads of random keys of a map<string, int64>, and of a sync.Map. A time is the best of five rounds.")
	for _, n := range []int{1, 1000, r.entries} {
		m := r.startHearsay("n0", nil).(*hearsayMember)
		numbers := clusterstate.NewMap[string](clusterstate.Bind(m.store, messageName), clusterstate.Field[int64]{Name: "numbers", Number: 2})
		var reference sync.Map
		for i := range n {
			check(numbers.Set(keyOf(i), int64(i)))
			reference.Store(keyOf(i), int64(i))
		}
		keys, random := make([]string, max(n, 1000)), rand.New(rand.NewPCG(1, 2))
		for i := range keys {
			keys[i] = keyOf(random.IntN(n))
		}
		get := func(key string) int64 {
			value, _ := numbers.Get(key)
			return value
		}
		load := func(key string) int64 {
			value, _ := reference.Load(key)
			return value.(int64)
		}
		runtime.GC()
		var own, other []float64
		for range 5 {
			own, other = append(own, nanosOf(get, keys)), append(other, nanosOf(load, keys))
		}
		name := "a read, map of " + count(n) + ", "
		r.figure(name+"ns (the bar is twice sync.Map)", slices.Min(own), 2*slices.Min(other))
		r.figure(name+"allocations", testing.AllocsPerRun(1000, func() { get(keys[0]) }), 0)
		m.stop()
	}
}

// nanosOf returns the time of one read.
func nanosOf(read func(string) int64, keys []string) float64 {
	reads, begin := 0, time.Now()
	for ; reads < 1_000_000; reads += len(keys) {
		for _, key := range keys {
			read(key)
		}
	}
	return float64(time.Since(begin)) / float64(reads)
}
