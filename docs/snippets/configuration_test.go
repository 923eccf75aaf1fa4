package snippets_test

import (
	"context"
	"log"
	"net/netip"
	"os"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/config"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func Example_configurationFile() {
	ctx := context.Background()
	settings, err := config.Load("node.yaml", os.Environ(), nil)
	if err != nil {
		log.Fatal(err)
	}
	cfg, err := settings.Config()
	if err != nil {
		log.Fatal(err)
	}
	node, err := hearsay.Start(ctx, cfg)
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
}

func Example_configurationInCode() {
	cfg := hearsay.Config{
		Cluster: "demo",
		NodeID:  "node-1",
		Seeds:   []string{"seed-1.example.com:7946"},
		DataDir: "data",
		Transport: udp.Config{
			Listen:  netip.MustParseAddrPort("[::]:7946"),
			KeyFile: "keys",
		},
	}
	log.Print(cfg.Validate())
}
