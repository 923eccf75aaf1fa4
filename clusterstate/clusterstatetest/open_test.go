package clusterstatetest_test

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/clusterstatetest"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestFilesOutliveProcessesAndEqualWaitsForAll(t *testing.T) {
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		counters, file := map[*sim.Node]*clusterstate.Counter{}, "first.db"
		var config hearsay.Config
		if seed%2 == 0 {
			config.DataDir, file = "data", ""
		}
		c, err := sim.New(sim.Options{Nodes: 4, Seed: seed, Config: func(int) hearsay.Config { return config }, Main: func(n *sim.Node) error {
			if n.Index() == 3 {
				return nil
			}
			store, err := clusterstatetest.Open(n, clusterstate.Config{File: file})
			if err == nil {
				counters[n] = clusterstate.NewCounter(clusterstate.Bind(store, "test.State"), clusterstate.Field[int64]{Name: "count", Number: 1})
			}
			return err
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		want := func(count int64) {
			t.Helper()
			if err := c.Until(clusterstatetest.Equal(c), time.Minute); err != nil {
				t.Fatal(err)
			}
			for n, counter := range counters {
				if got := counter.Get(); got != count {
					t.Fatalf("%v counts %d, want %d", n, got, count)
				}
			}
		}
		restartAll := func() {
			if err := c.Run(2 * time.Second); err != nil {
				t.Fatal(err)
			}
			for _, n := range c.Nodes() {
				n.Restart()
			}
		}
		want(0)
		if err := counters[c.Nodes()[0]].Add(7); err != nil {
			t.Fatal(err)
		}
		want(7)
		restartAll()
		want(7)
		file = "second.db"
		restartAll()
		want(0)
	})
}
