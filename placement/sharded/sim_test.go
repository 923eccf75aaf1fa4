package sharded

import (
	"context"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

var (
	seeds     = flag.Int("seeds", 10, "number of seeds of each long simulation")
	disturbed = flag.Duration("disturbed", 2*time.Minute, "time with random faults in a simulation")
)

// wideLink is a network on which an answer often takes longer than retryInterval, so that pushes overlap and
// their replies cross.
var wideLink = sim.Link{Latency: time.Millisecond, Spread: 31 * time.Millisecond}

// forCopies runs a test with one copy and with two.
func forCopies(t *testing.T, seeds int, test func(t *testing.T, seed uint64, copies int)) {
	for copies := 1; copies <= 2; copies++ {
		t.Run(fmt.Sprint(copies, " copies"), func(t *testing.T) {
			sim.Seeds(t, seeds, func(t *testing.T, seed uint64) { test(t, seed, copies) })
		})
	}
}

// stop stops a node as a program does.
func (c *cluster) stop(n *sim.Node) (err error) {
	c.t.Helper()
	c.in(n, func() {
		err = n.Drain(n.Context(25 * time.Second))
		_ = n.LeaveAndWait(context.Background())
	})
	return err
}

func TestRollingRestartLosesNothing(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	forCopies(t, 1, rollingRestart)
}

func TestRollingRestartWithManySeeds(t *testing.T) {
	testenv.Long(t)
	forCopies(t, (*seeds+1)/2, rollingRestart)
}

func rollingRestart(t *testing.T, seed uint64, copies int) {
	c := simulate(t, setup{seed: seed, nodes: 4, copies: copies})
	l := c.load(20, 500*time.Millisecond)
	for _, n := range c.Nodes()[:4] {
		c.run(time.Second)
		if err := c.stop(n); err != nil {
			t.Errorf("%v: %v: %v", c.Now(), n, err)
		}
		c.run(time.Second)
		n.Start()
	}
	c.run(10 * time.Second)
	l.settle()
	t.Logf("%d requests, slowest %v", l.requests, l.slowest)
	if l.requests < 1000 || l.slowest > time.Second {
		t.Errorf("%d requests, slowest %v", l.requests, l.slowest)
	}
}

func TestCrashLosesNothingWithTwoCopies(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	sim.Seeds(t, 1, crashes)
}

func TestCrashesWithManySeeds(t *testing.T) {
	testenv.Long(t)
	sim.Seeds(t, (*seeds+1)/2, crashes)
}

func crashes(t *testing.T, seed uint64) {
	c := simulate(t, setup{seed: seed, nodes: 4, copies: 2})
	l := c.load(20, 500*time.Millisecond)
	for i := range 4 {
		c.run(time.Duration(c.Rand().Int64N(int64(5 * time.Second))))
		c.until(c.isSettled)
		n, away := c.Nodes()[c.Rand().IntN(4)], time.Duration(c.Rand().Int64N(int64(20*time.Second)))
		if i == 0 { // at least once, requests wait for the detection
			n, away = c.member("key0", true), 10*time.Second
		}
		n.Crash()
		c.run(away)
		n.Start()
	}
	l.settle()
	t.Logf("%d requests, slowest %v", l.requests, l.slowest)
	if l.slowest < time.Second || l.slowest > defaultTimeout {
		t.Errorf("the slowest request took %v", l.slowest)
	}
}
