// Command hello runs one node of a cluster. It joins, prints all members after each
// change, and leaves on SIGTERM or an interrupt.
//
//	hello -id n1 -listen 127.0.0.1:7946
//	hello -id n2 127.0.0.1:7946
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net/netip"
	"os"
	"os/signal"
	"syscall"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func main() {
	id := flag.String("id", "n1", "node ID, unique in the cluster")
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
	for event := range node.Events(ctx, 64) { // ends on a signal
		if update, ok := event.(hearsay.TopologyUpdated); ok {
			fmt.Println(update.View)
		}
	}
	if err := node.Leave(context.Background()); err != nil { // or the node had ended before
		log.Fatal(err)
	}
}
