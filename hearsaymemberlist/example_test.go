package hearsaymemberlist_test

import (
	"context"
	"log"
	"net/netip"

	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/hearsaymemberlist"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func ExampleCreate() {
	conf := memberlist.DefaultLANConfig()
	list, err := hearsaymemberlist.Create(conf) // was memberlist.Create(conf)
	if err != nil {
		log.Fatal(err)
	}
	defer list.Shutdown()

	ctx := context.Background()
	listener, err := admin.Listen(ctx, "unix:///tmp/app.sock")
	if err != nil {
		log.Fatal(err)
	}
	go admin.Serve(ctx, listener, admin.Handler(list.Node(), admin.Config{}))

	if _, err := list.Join([]string{"10.0.0.1", "10.0.0.2"}); err != nil {
		log.Print(err)
	}
}

// With seeds, the node can also join through members that have dropped memberlist.
func ExampleOptions_Create() {
	conf := memberlist.DefaultLANConfig()
	list, err := hearsaymemberlist.Options{
		Mode:   hearsaymemberlist.Alone,
		Config: hearsay.Config{Seeds: []string{"10.0.0.1:7946", "10.0.0.2:7946"}},
	}.Create(conf)
	if err != nil {
		log.Fatal(err)
	}
	defer list.Shutdown()
}

// A program that has dropped memberlist is in one cluster with those that still have it.
func Example_lastStep() {
	ctx := context.Background()
	node, err := hearsay.Start(ctx, hearsay.Config{
		NodeID:    "web-1",
		Cluster:   "memberlist/prod", // list.Node().Cluster()
		Seeds:     []string{"10.0.0.1:7946", "10.0.0.2:7946"},
		Transport: udp.Config{Listen: netip.MustParseAddrPort("0.0.0.0:7946"), KeyFile: "keys"},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Leave(ctx)
}
