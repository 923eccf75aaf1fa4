// Command hello runs one node of a cluster. It joins, prints all members after each
// change, and leaves on SIGTERM or an interrupt.
//
//	hello -id n1 -listen 127.0.0.1:7946
//	hello -id n2 127.0.0.1:7946
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net/netip"
	"os"
	"os/signal"
	"syscall"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func main() {
	id := flag.String("id", "n1", "node ID, unique in the cluster")
	adminAddress := flag.String("admin", "", "address for hearsay commands, such as unix:///tmp/n1.sock")
	transport := udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true}
	flag.TextVar(&transport.Listen, "listen", transport.Listen, "address to bind")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	node, err := hearsay.Start(ctx, hearsay.Config{
		NodeID: *id, Cluster: "demo", Seeds: flag.Args(), Transport: transport, Logger: slog.Default(),
	})
	if err != nil {
		log.Fatal(err)
	}
	if *adminAddress != "" {
		stopAdmin := serveAdmin(node, *adminAddress)
		defer stopAdmin()
	}
	for event := range node.Events(ctx, 64) { // ends on a signal, or with the node
		if update, ok := event.(hearsay.TopologyUpdated); ok {
			fmt.Println(update.View)
		}
	}
	if err := node.Leave(context.Background()); err != nil && !errors.Is(err, hearsay.ErrLeft) { // "hearsay leave" is no failure
		log.Fatal(err)
	}
}

// serveAdmin lets the hearsay command operate a node. stop waits for running requests, such as that of "hearsay leave".
func serveAdmin(node *hearsay.Node, address string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	listener, err := admin.Listen(ctx, address)
	if err != nil {
		log.Fatal(err)
	}
	served := make(chan error)
	go func() { served <- admin.Serve(ctx, listener, admin.Handler(node, admin.Config{})) }()
	return func() {
		cancel()
		if err := <-served; err != nil {
			log.Fatal(err)
		}
	}
}
