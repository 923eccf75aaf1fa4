package admin

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// start starts a node on a socket in memory and waits until it has joined.
func start(t *testing.T, cfg hearsay.Config) *hearsay.Node {
	t.Helper()
	cfg.Cluster, cfg.Seed = "test", testnode.Seed(t)
	if cfg.Transport == nil {
		cfg.Transport = udp.Config{Conn: testnode.Socket(t), Insecure: true}
	}
	node, err := hearsay.Start(testenv.Context(t), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	if err := node.WaitJoined(testenv.Context(t)); err != nil {
		t.Fatal(err)
	}
	return node
}

// cluster starts nodes and waits until they have the same view.
func cluster(t *testing.T, ids ...string) []*hearsay.Node {
	t.Helper()
	var nodes []*hearsay.Node
	for _, id := range ids {
		cfg := hearsay.Config{NodeID: id}
		if len(nodes) > 0 {
			cfg.Seeds = []string{nodes[0].LocalAddr().String()}
		}
		nodes = append(nodes, start(t, cfg))
	}
	if _, err := nodes[len(nodes)-1].WaitConverged(testenv.Context(t)); err != nil {
		t.Fatal(err)
	}
	return nodes
}

// served serves a handler on a listener in memory and returns a client.
func served(t *testing.T, handler http.Handler) *Client {
	t.Helper()
	return dialing(t, "tcp://"+testnode.Serve(t, Serve, handler), testnode.Network(t).DialContext)
}

// dialing returns a client that connects with a function.
func dialing(t *testing.T, address string, dial func(context.Context, string, string) (net.Conn, error)) *Client {
	t.Helper()
	client, err := NewClient(address)
	if err != nil {
		t.Fatal(err)
	}
	client.Dial = dial
	t.Cleanup(client.Close)
	return client
}

// clientOf serves the admin API of a node and returns a client.
func clientOf(t *testing.T, node *hearsay.Node) *Client {
	t.Helper()
	return served(t, Handler(node, Config{}))
}

// await reads events until isWanted accepts one.
func await[E hearsay.Event](t *testing.T, node *hearsay.Node, isWanted func(E) bool) {
	t.Helper()
	for event := range node.Events(testenv.Context(t), 0) {
		if e, ok := event.(E); ok && isWanted(e) {
			return
		}
	}
	t.Fatalf("%s has not published the wanted event", node.ID())
}
