package snippets_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

func startWebNode() *hearsay.Node {
	cfg := hearsay.Config{
		NodeID: "n1", Cluster: "demo",
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	}
	cfg.Services = map[string]string{"http": ":8080"}
	cfg.Roles = []string{"web"}
	node, err := hearsay.Start(context.Background(), cfg)
	if err != nil {
		log.Fatal(err)
	}
	return node
}

func Example_membershipEvents() {
	ctx, node := context.Background(), startWebNode()
	defer node.Close()
	for event := range node.Events(ctx, 64) {
		switch e := event.(type) {
		case hearsay.TopologyUpdated:
			fmt.Println(e.View.Len(), "live members")
		case hearsay.MemberStatusChanged:
			fmt.Println(e.Member.ID, "went from", e.From, "to", e.Member.Status)
		case hearsay.Lagged:
			fmt.Println("missed", e.Missed, "events")
		}
	}
}

func shutDown(node *hearsay.Node, server *http.Server) error {
	ctx, cancel := context.WithTimeout(context.Background(), 25*time.Second)
	defer cancel()
	return errors.Join(node.Drain(ctx), server.Shutdown(ctx), node.Leave(ctx))
}

func TestGracefulShutdown(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{})
		if err != nil {
			t.Fatal(err)
		}
		node, err := hearsay.Start(t.Context(), hearsay.Config{Cluster: "demo", NodeID: "n1", Transport: memory.Config{Network: network}})
		if err != nil {
			t.Fatal(err)
		}
		if err := shutDown(node, new(http.Server)); err != nil {
			t.Error(err)
		}
		testenv.Receive(t, "the node's stop", node.Done())
	})
}

func Example_callHandler() {
	node := startWebNode()
	defer node.Close()
	greet := hearsay.NewMethod[wire.Empty, wire.StringValue]("demo/greet")
	err := greet.Handle(node, func(ctx context.Context, _ *wire.Empty) (*wire.StringValue, error) {
		return &wire.StringValue{Value: "hello, " + hearsay.CallerID(ctx)}, nil
	})
	if err != nil {
		log.Fatal(err)
	}
	response, err := greet.Call(context.Background(), node, "n1", nil)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(response.Value)
	// Output: hello, n1
}

func startReporter(node hearsay.AnyNode) error {
	node.Every(time.Minute, func() {
		fmt.Println(node.ID(), "sees", node.View().Len(), "members")
	})
	return nil
}

func Example_anyNode() {
	c, err := sim.New(sim.Options{Nodes: 2, Main: func(n *sim.Node) error { return startReporter(n) }})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Run(90 * time.Second); err != nil {
		log.Fatal(err)
	}
	// Unordered output:
	// n0 sees 2 members
	// n1 sees 2 members
}
