package sim_test

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// Runs of hours with a thousand nodes are only possible if idle nodes hardly allocate. The
// count includes the rules.
func TestIdleNodesAllocateLessThanOncePerSecond(t *testing.T) {
	testenv.Slow(t)
	const nodes, seconds = 40, 10
	c := start(t, sim.Options{Nodes: nodes, Seed: testenv.Seed(1), Converged: true})
	run(t, c, time.Minute)
	allocations := testing.AllocsPerRun(5, func() { run(t, c, seconds*time.Second) })
	if perNodeSecond := allocations / nodes / seconds; perNodeSecond > 1 {
		t.Errorf("%.1f allocations per node and second", perNodeSecond)
	}
}

// BenchmarkThousandIdleNodes runs a minute of virtual time per operation. "s/hour" is the
// real time for an hour.
func BenchmarkThousandIdleNodes(b *testing.B) {
	c, err := sim.New(sim.Options{Nodes: 1000, Seed: 1, Converged: true})
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if err := c.Run(time.Minute); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(60*b.Elapsed().Seconds()/float64(b.N), "s/hour")
	if !c.Agreed() {
		b.Error("the nodes of an idle cluster do not agree")
	}
}
