package apptest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestOrdinaryWaitOfASimulatedFunctionIsNamed(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		var group sync.WaitGroup
		var cause any
		group.Go(func() {
			defer func() { cause = recover() }()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			watchForStalls(ctx)
		})
		c.Node("n0").Go(group.Wait)
		err = c.Run(time.Second)
		if text := fmt.Sprint(cause); err != nil || !strings.Contains(text, "apptest.Run") || !strings.Contains(text, "WaitGroup") {
			t.Errorf("the run gives %v, and the watch %v", err, cause)
		}
	})
}
