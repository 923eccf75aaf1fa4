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

	appv1 "example.test/services/gen/app/v1"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func main() {
	id, version := flag.String("id", "n1", "node ID"), flag.String("version", "", "version to publish")
	dataDir := flag.String("data-dir", "", "directory for the files of this node")
	transport := udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true}
	flag.TextVar(&transport.Listen, "listen", transport.Listen, "address to bind")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cfg := hearsay.Config{NodeID: *id, Cluster: "demo", Seeds: flag.Args(), Transport: transport, DataDir: *dataDir, Logger: slog.Default()}
	node, err := hearsay.Start(ctx, cfg)
	check(err)
	fmt.Println("listening at", node.LocalAddr())
	services, err := hearsay.Attach(node, appv1.NewServiceStateReplica())
	check(err)
	check(services.SetVersion(*version))
	for change := range services.Changes(ctx) { // ends on a signal, or with the node
		fmt.Println(change.Member, change.Field, change.Value.Version)
	}
	check(node.Leave(context.Background()))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
