package sharded

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestGateKeepsItsCapacityAndTheOrder(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 1, copies: 1})
	n, s, g, begin := c.Node("n0"), c.services["n0"], &semaphore{capacity: 10}, c.Now()
	var log []string
	for i, e := range []struct {
		weight   int
		patience time.Duration
	}{{6, time.Hour}, {100, 500 * time.Millisecond}, {4, time.Hour}, {100, time.Hour}, {1, time.Hour}} {
		n.Go(func() {
			if s.acquire(n.Context(e.patience), g, e.weight) == nil {
				log = append(log, fmt.Sprint(i, " at ", c.Now()-begin))
				sleep(n, time.Second)
				g.release(e.weight)
			}
		})
	}
	c.run(time.Minute)
	if got, want := strings.Join(log, ", "), "0 at 0s, 2 at 500ms, 3 at 1.5s, 4 at 2.5s"; got != want || g.used != 0 {
		t.Errorf("got %s, want %s; %d is still used", got, want, g.used)
	}
}
