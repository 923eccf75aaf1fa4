package sharded

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestTimeoutOfClientIsVirtual(t *testing.T) {
	const timeout = 3 * time.Second
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 1, configure: func(config *Config) {
		config.Client.Timeout = timeout
	}})
	c.handled = func(n *sim.Node, _ *http.Request) { sleep(n, time.Minute) }
	begin := c.Now()
	status, _ := c.do(http.MethodPost, c.member("a", false), "a", "x")
	if took := c.Now() - begin; status != http.StatusGatewayTimeout || took.Truncate(time.Second) != timeout {
		t.Errorf("status %d after %v, want 504 after %v", status, took, timeout)
	}
}

func TestHiddenRealTransportEndsTheSimulation(t *testing.T) {
	var dials atomic.Int32
	hidden := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		dials.Add(1)
		return nil, errors.New("no network")
	}}
	c, err := newCluster(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, configure: func(config *Config) {
		config.Client.Transport = roundTripper(hidden.RoundTrip)
	}})
	if err == nil {
		c.until(c.isSettled)
		c.client.Go(func() { _, _, _ = c.send(http.MethodGet, c.member("a", false).ID(), "a", "") })
		err = c.Run(time.Minute)
	}
	if err == nil || !strings.Contains(err.Error(), "wants a real connection") || dials.Load() > 0 {
		t.Errorf("got %v after %d dials", err, dials.Load())
	}
}

func TestStartRefusesAClientWithSocketsOnASimulatedNode(t *testing.T) {
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	n := c.Node("n0")
	group, err := quorum.Start(n, quorum.Config{Expect: 1})
	if err != nil {
		t.Fatal(err)
	}
	config := Config{Placement: placement.Config{Shards: 1, Quorum: group}, Service: "http"}
	for _, config.Client = range []*http.Client{nil, {}, {Transport: &http.Transport{}}} {
		if _, err := Start(n, config, store{}); err == nil || !strings.Contains(err.Error(), "sim.Node.Client") {
			t.Errorf("with the client %+v: %v", config.Client, err)
		}
	}
	config.Client, config.Timeout = n.Client(), -1
	if _, err := Start(n, config, store{}); err == nil || !strings.Contains(err.Error(), "Config.Timeout") {
		t.Errorf("with a negative timeout: %v", err)
	}
	config.Timeout = 0
	if _, err := Start(n, config, store{}); err != nil { // the failed calls have closed their placement
		t.Error(err)
	}
}
