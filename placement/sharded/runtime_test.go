package sharded

import (
	"bytes"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// embeddingNode has only the methods of hearsay.AnyNode.
type embeddingNode struct{ hearsay.AnyNode }

func TestWrappedNodeIsRepeatableAndHandsOver(t *testing.T) {
	var salts [2][]byte
	for i := range salts {
		embed := func(n *sim.Node) hearsay.AnyNode { return embeddingNode{n} }
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 1, shards: 1, node: embed})
		nodes := c.roles("a")
		c.must(http.MethodPut, nodes[0], "a", "x")
		nodes[0].Leave()
		c.run(10 * time.Second)
		c.expectValue(nodes[1], "a", "x")
		salts[i] = c.services["n0"].identity.salt
	}
	if !bytes.Equal(salts[0], salts[1]) {
		t.Error("two runs with one seed differ")
	}
}

func TestTimesFollowALongProbeInterval(t *testing.T) {
	const interval = 5 * time.Second
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2, shards: 1, options: func(o *sim.Options) {
		changeNodes(o, func(config *hearsay.Config) { config.ProbeInterval = interval })
	}})
	c.run(5 * interval)
	nodes := c.roles("a")
	holder := nodes[0]
	nodes[1].Crash()
	status := 0
	c.client.Go(func() {
		if response, err := c.client.Client().Post("http://"+holder.ID()+"/keys/a", "text/plain", strings.NewReader("x")); err == nil {
			status = response.StatusCode
		}
	})
	for range 10 {
		if c.run(interval); c.finding(holder, kindCopyFailed) != "" {
			t.Error("a crash that is not detected yet is a finding")
		}
	}
	if status != http.StatusOK {
		t.Errorf("a change during the detection of a crash gets the status %d", status)
	}
}
