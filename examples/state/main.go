package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net/netip"
	"os"
	"os/signal"

	appv1 "example.test/services/gen/app/v1"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func main() {
	id, version := flag.String("id", "n1", "node ID"), flag.String("version", "", "version to publish")
	transport := udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true}
	flag.TextVar(&transport.Listen, "listen", transport.Listen, "address to bind")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	node, err := hearsay.Start(ctx, hearsay.Config{NodeID: *id, Cluster: "demo", Seeds: flag.Args(), Transport: transport})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("listening at", node.LocalAddr())
	services, err := hearsay.Attach(node, appv1.NewServiceStateReplica())
	if err != nil {
		log.Fatal(err)
	}
	if err := services.SetVersion(*version); err != nil {
		log.Fatal(err)
	}
	for change := range services.Changes(ctx) { // ends on an interrupt
		fmt.Println(change.Member, change.Field, change.Value.Version)
	}
	if err := node.Leave(context.Background()); err != nil { // or the node had ended before
		log.Fatal(err)
	}
}
