package semaphore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestGateKeepsItsCapacityAndTheOrder(t *testing.T) {
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	n, g, begin := c.Node("n0"), &Semaphore{Capacity: 10}, c.Now()
	var log []string
	for i, e := range []struct {
		weight   int
		patience time.Duration
	}{{6, time.Hour}, {100, 500 * time.Millisecond}, {4, time.Hour}, {100, time.Hour}, {1, time.Hour}} {
		n.Go(func() {
			if g.Acquire(n.Context(e.patience), n, e.weight) == nil {
				log = append(log, fmt.Sprint(i, " at ", c.Now()-begin))
				_ = n.WaitSignal(n.Context(time.Second), nil)
				g.Release(e.weight)
			}
		})
	}
	if err := c.Run(time.Minute); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(log, ", "), "0 at 0s, 2 at 500ms, 3 at 1.5s, 4 at 2.5s"; got != want || g.used != 0 {
		t.Errorf("got %s, want %s; %d is still used", got, want, g.used)
	}
}
