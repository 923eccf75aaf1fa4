package main

import (
	"runtime"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
)

// usage is the traffic of the nodes, and the CPU time and allocations of the process, since
// their start.
type usage struct {
	traffic
	cpu                    time.Duration
	allocations, allocated uint64
}

func usageOf(nodes []node) usage {
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return usage{sent(nodes), rusage.CPU(), memory.Mallocs, memory.TotalAlloc}
}

func (c usage) minus(o usage) usage {
	return usage{c.traffic.minus(o.traffic), c.cpu - o.cpu, c.allocations - o.allocations, c.allocated - o.allocated}
}

func sent(nodes []node) (sum traffic) {
	for _, n := range nodes {
		sum = sum.plus(n.sent())
	}
	return sum
}

// footprint is the memory and the number of goroutines of a process at one instant.
type footprint struct {
	goroutines int
	heap       int64
}

// currentFootprint collects garbage and returns the remaining footprint.
func currentFootprint() footprint {
	runtime.GC()
	runtime.GC() // a sync.Pool releases its content in the second collection
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	return footprint{runtime.NumGoroutine(), int64(memory.HeapAlloc)}
}
