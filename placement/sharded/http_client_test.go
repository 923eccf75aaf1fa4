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
	"github.com/hearsay-gossip/hearsay/sim"
)

// noScheme is a scheme that an http.Transport refuses before it dials, and that the simulated network ignores. So a
// test that fails sends no packet.
const noScheme = "none"

func TestSimulatedNodeUsesTheSimulatedNetwork(t *testing.T) {
	type embedding struct{ *sim.Node }
	for name, change := range map[string]func(n *sim.Node, config *Config) Node{
		"no client":      func(n *sim.Node, config *Config) Node { config.Client = nil; return n },
		"embedded node":  func(n *sim.Node, config *Config) Node { config.Client = nil; return embedding{n} },
		"no transport":   func(n *sim.Node, config *Config) Node { config.Client = &http.Client{}; return n },
		"real transport": func(n *sim.Node, config *Config) Node { config.Client.Transport = &http.Transport{}; return n },
		"timeout":        func(n *sim.Node, config *Config) Node { config.Client.Timeout = time.Hour; return n },
	} {
		t.Run(name, func(t *testing.T) {
			c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, change: func(n *sim.Node, config *Config) Node {
				config.Scheme = noScheme
				return change(n, config)
			}})
			c.must(http.MethodPut, c.member("a", false), "a", "x")
			c.checkCopies()
		})
	}
}

func TestTimeoutOfClientIsVirtual(t *testing.T) {
	const timeout = 3 * time.Second
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 1, change: func(n *sim.Node, config *Config) Node {
		config.Client.Timeout = timeout
		return n
	}})
	c.handled = func(n *sim.Node, _ *http.Request) { sleep(n, time.Minute) }
	begin := c.Now()
	status, _ := c.do(http.MethodPost, c.member("a", false), "a", "x")
	if took := c.Now() - begin; status != http.StatusGatewayTimeout || took.Truncate(time.Second) != timeout {
		t.Errorf("status %d after %v, want 504 after %v", status, took, timeout)
	}
}

func TestSimulatedNodeThatHidesItsClientIsRefused(t *testing.T) {
	type hiding struct{ Node }
	_, err := newCluster(t, setup{seed: testenv.Seed(1), nodes: 1, copies: 1, change: func(n *sim.Node, config *Config) Node {
		config.Client, config.Scheme = &http.Client{}, noScheme
		return hiding{n}
	}})
	if err == nil || !strings.Contains(err.Error(), "set Config.Client") {
		t.Errorf("got %v, want an error with a remedy", err)
	}
}

func TestHiddenRealTransportEndsTheSimulation(t *testing.T) {
	var dials atomic.Int32
	hidden := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		dials.Add(1)
		return nil, errors.New("no network")
	}}
	c, err := newCluster(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, change: func(n *sim.Node, config *Config) Node {
		config.Client.Transport = roundTripper(hidden.RoundTrip)
		return n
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
	config := Config{Placement: placement.Config{Shards: 1}, Service: "http"}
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
