package sharded

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// The cluster checks after each event that no shard has two holders.
func TestServiceUsesTheQuorumOfItsNode(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 5, configure: func(c *Config) { c.Placement.Quorum = nil }}, plain)
	d.Split(d.hosts[:2])
	d.run(11 * time.Minute)
	d.Heal()
	d.Split(d.hosts[:3])
	d.run(2 * time.Minute)
	d.Heal()
	d.settle()
	d.expectAll("old")
	for i, n := range d.hosts {
		d.must(http.MethodPut, n, fmt.Sprint("k", i), "new")
	}
}

func TestServiceDoesNotStartWithoutAQuorum(t *testing.T) {
	var got error
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1), Main: func(n *sim.Node) error {
		_, got = Start(n, Config{Placement: placement.Config{Shards: 4}}, store{})
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Run(0); err != nil {
		t.Fatal(err)
	}
	if got == nil || !strings.Contains(got.Error(), "call quorum.Start first") {
		t.Errorf("Start has returned %v", got)
	}
}
