package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/sim"
)

// BenchmarkDetectionBySetting produces the detection times by setting in docs/benchmarks, in virtual time.
func BenchmarkDetectionBySetting(b *testing.B) {
	const nodes, ms = 32, time.Millisecond
	for _, setting := range [][2]time.Duration{{200 * ms, 600 * ms}, {200 * ms, 3000 * ms}, {500 * ms, 1500 * ms}, {1000 * ms, 3000 * ms}, {1000 * ms, 10000 * ms}, {5000 * ms, 15000 * ms}} {
		b.Run(fmt.Sprint(setting[0], ",", setting[1]), func(b *testing.B) {
			var times []time.Duration
			var bytes uint64
			for b.Loop() {
				c, err := sim.New(sim.Options{Nodes: nodes, Seed: uint64(len(times) + 1), Converged: true, Config: func(int) hearsay.Config {
					return hearsay.Config{ProbeInterval: setting[0], PauseTolerance: setting[1]}
				}})
				if err == nil {
					err = c.Run(time.Minute)
				}
				if err != nil {
					b.Fatal(err)
				}
				_, bytes = c.Sent()
				c.Nodes()[0].Crash()
				if err := c.Until(func() bool { return c.Nodes()[1].View().Len() < nodes }, time.Hour); err != nil {
					b.Fatal(err)
				}
				times = append(times, c.Now()-time.Minute)
				c.Close()
			}
			slices.Sort(times)
			b.ReportMetric(times[len(times)/2].Seconds(), "median-s")
			b.ReportMetric(slices.Max(times).Seconds(), "max-s")
			b.ReportMetric(float64(bytes)/nodes/60, "B/node/s")
		})
	}
}
