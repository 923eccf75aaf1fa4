package main

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// withHTTP is the configuration of each simulated node.
func withHTTP(int) hearsay.Config {
	return hearsay.Config{DataDir: "data", Services: map[string]string{"http": ":80"}}
}

// The function start of the program runs unchanged in virtual time. Copy this test to begin your own.
func TestSimulatedJobRunsOnceInEachInterval(t *testing.T) {
	var runs []string
	c, err := sim.New(sim.Options{Nodes: 3, Seed: testenv.Seed(1), Config: withHTTP, Main: func(n *sim.Node) error {
		s, err := start(n, n.Client(), n.Client(), placement.Config{Shards: 16, Copies: 2}, leaseConfig{expect: 3})
		if err == nil {
			s.routes.HandleFunc("/work", func(_ http.ResponseWriter, r *http.Request) { runs = append(runs, r.Header.Get(runHeader)) })
			n.Handle(s.routes)
		}
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	put, _ := http.NewRequest(http.MethodPut, "http://n1/jobs/report?every=10s&url=http://n2/work", nil)
	n := c.Node("n0")
	c.At(10*time.Second, func() { n.Go(func() { _, _ = n.Client().Do(put) }) })
	if err := c.Run(45 * time.Second); err != nil || !slices.Equal(runs, []string{"1", "2", "3"}) {
		t.Errorf("the runs are %v: %v", runs, err)
	}
}
