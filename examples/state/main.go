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

	appv1 "example.test/services/gen/app/v1"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func main() {
	id, version := flag.String("id", "n1", "node ID"), flag.String("version", "", "version to publish")
	dataDir := flag.String("data-dir", "", "directory for the files of this node")
	adminAddress := flag.String("admin", "", "address for hearsay commands, such as unix:///tmp/n1.sock")
	transport := udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true}
	flag.TextVar(&transport.Listen, "listen", transport.Listen, "address to bind")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cfg := hearsay.Config{NodeID: *id, Cluster: "demo", Seeds: flag.Args(), Transport: transport, DataDir: *dataDir, Logger: slog.Default()}
	node, err := hearsay.Start(ctx, cfg)
	check(err)
	if *adminAddress != "" {
		stopAdmin := serveAdmin(node, *adminAddress)
		defer stopAdmin()
	}
	fmt.Println("listening at", node.LocalAddr())
	services, err := hearsay.Attach(node, appv1.NewServiceStateReplica())
	check(err)
	check(services.SetVersion(*version))
	for change := range services.Changes(ctx) { // ends on a signal, or with the node
		fmt.Println(change.Member, change.Field, change.Value.Version)
	}
	if err := node.Leave(context.Background()); !errors.Is(err, hearsay.ErrLeft) { // "hearsay leave" is no failure
		check(err)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// serveAdmin lets the hearsay command operate a node. stop waits for running requests, such as that of "hearsay leave".
func serveAdmin(node *hearsay.Node, address string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	listener, err := admin.Listen(ctx, address)
	check(err)
	served := make(chan error)
	go func() { served <- admin.Serve(ctx, listener, admin.Handler(node, admin.Config{})) }()
	return func() {
		cancel()
		check(<-served)
	}
}
