package tcp

import (
	"fmt"
	"runtime"
	"testing"
)

// BenchmarkIdleConnection reports the memory of one end, without the kernel's buffers.
func BenchmarkIdleConnection(b *testing.B) {
	const peers = 127
	inUse := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc + stats.StackInuse)
	}
	for b.Loop() {
		l := &lab{TB: b, ca: newAuthority(b)}
		hub, others := l.open("hub"), make([]*node, peers)
		for i := range others {
			others[i] = l.open(fmt.Sprint("n", i))
		}
		before := inUse()
		for _, n := range others {
			for _, pair := range [][2]*node{{hub, n}, {n, hub}} {
				pair[0].send(pair[0].probe(pair[1], 1))
				<-pair[1].Ready()
				pair[1].collect(0)
			}
		}
		b.ReportMetric((inUse()-before)/(2*peers*1000), "KB/end")
	}
}
