package sim_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	limiterv1 "github.com/hearsay-gossip/hearsay/examples/limiter/gen/limiter/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

var seedsFlag = flag.Int("seeds", 0, "number of seeds of TestRandomFaultsBreakNoRule")

func seedCount() int { return cmp.Or(*seedsFlag, testenv.Size(2, 8)) }

// randomOptions returns valid options.
func randomOptions(rng *rand.Rand) sim.Options {
	periods := []time.Duration{0, 50 * time.Millisecond, 500 * time.Millisecond, 2 * time.Second}
	cfg := hearsay.Config{ProbeInterval: periods[rng.IntN(len(periods))]}
	if cfg.ProbeInterval > 0 && rng.IntN(2) == 0 {
		cfg.PauseTolerance = cfg.ProbeInterval + time.Duration(rng.Int64N(int64(8*cfg.ProbeInterval)))
	}
	o := sim.Options{
		Nodes: 2 + rng.IntN(9), Seed: rng.Uint64(), Converged: rng.IntN(4) == 0,
		StartSpread: time.Duration(rng.IntN(2)) * 5 * time.Second,
	}
	if rng.IntN(2) == 0 {
		o.Link = randomLink(rng)
	}
	o.Config = func(node int) hearsay.Config {
		cfg := cfg
		cfg.Observer = node > 4 && node%4 == 0 && !o.Converged
		cfg.Zone = fmt.Sprint("z", node%3)
		if !cfg.Observer {
			cfg.Labels = map[string]string{"node": fmt.Sprint(node)}
		}
		return cfg
	}
	return o
}

func randomLink(rng *rand.Rand) sim.Link {
	return sim.Link{
		Latency: time.Duration(rng.IntN(50)) * time.Millisecond, Spread: time.Duration(rng.IntN(100)) * time.Millisecond,
		Loss: 0.3 * rng.Float64() * float64(rng.IntN(2)), Duplicate: 0.2 * rng.Float64() * float64(rng.IntN(2)),
	}
}

// applyRandomFault causes a random fault, starts or adds a node, or writes state.
func applyRandomFault(c *sim.Cluster, rng *rand.Rand, demands map[*sim.Node]*limiterv1.DemandReplica) {
	nodes := c.Nodes()
	a, b := nodes[rng.IntN(len(nodes))], nodes[rng.IntN(len(nodes))]
	switch rng.IntN(13) {
	case 0:
		a.Crash()
	case 1, 2:
		a.Start()
	case 3:
		a.Restart()
	case 4:
		a.Leave()
	case 5:
		a.Pause(time.Duration(rng.IntN(8000)) * time.Millisecond)
	case 6:
		a.Block()
		a.After(time.Duration(rng.IntN(8000))*time.Millisecond, a.Unblock)
	case 7:
		c.Split(nodes[:rng.IntN(len(nodes))])
	case 8:
		c.Cut(a, b)
	case 9:
		c.SetLink(a, b, randomLink(rng))
	case 10:
		c.Heal()
	case 11:
		if len(nodes) < 14 {
			c.Add(fmt.Sprint("added", len(nodes)))
		}
	case 12:
		if r := demands[a]; r != nil && a.Running() && !a.Observer() {
			_ = r.SetRate(rng.Uint32N(100)) // fails if the node leaves
		}
	}
}

// No fault may break a rule of the protocol. After the faults, all nodes must agree on
// members and state.
func TestRandomFaultsBreakNoRule(t *testing.T) {
	sim.Seeds(t, seedCount(), func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 28))
		demands := map[*sim.Node]*limiterv1.DemandReplica{}
		o := randomOptions(rng)
		o.Main = func(n *sim.Node) (err error) {
			demands[n], err = hearsay.Attach(n, limiterv1.NewDemandReplica())
			return err
		}
		c, err := sim.New(o)
		for step := 0; err == nil && step < 40; step++ {
			applyRandomFault(c, rng, demands)
			err = c.Run(time.Duration(rng.IntN(4000)) * time.Millisecond)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.Heal()
		// The link of the options is a fault, too: its round trip may take several probe intervals.
		c.SetLink(nil, nil, sim.Link{Latency: time.Millisecond})
		for _, n := range c.Nodes() {
			n.Unblock()
		}
		if err := c.Run(30 * time.Second); err != nil { // until leaving nodes have ended
			t.Fatal(err)
		}
		for _, n := range c.Nodes() {
			n.Start()
		}
		if err := c.Until(func() bool { return c.Agreed() && stateAgrees(c, demands) }, 5*time.Minute); err != nil {
			t.Fatal(err)
		}
		if err := c.Check(); err != nil {
			t.Fatal(err)
		}
	})
}

// stateAgrees reports whether each replica has the latest value of each member.
func stateAgrees(c *sim.Cluster, demands map[*sim.Node]*limiterv1.DemandReplica) bool {
	for _, n := range c.Nodes() {
		for _, of := range c.Nodes() {
			if !of.Observer() && rate(demands[n], of.ID()) != demands[of].Own().Rate {
				return false
			}
		}
	}
	return true
}
