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
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func startWebNode() *hearsay.Node {
	cfg := hearsay.Config{
		NodeID: "n1", Cluster: "demo",
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0")},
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
