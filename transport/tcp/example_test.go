package tcp_test

import (
	"context"
	"log"
	"net/netip"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

// A node joins a cluster over TCP, with the files that "hearsay cert ca" and "hearsay cert node" create.
func Example() {
	node, err := hearsay.Start(context.Background(), hearsay.Config{
		Cluster: "prod",
		NodeID:  "n2",
		Seeds:   []string{"n1.example.com:7946"},
		Transport: tcp.Config{
			Listen:   netip.MustParseAddrPort("0.0.0.0:7946"),
			CertFile: "certs/n2.pem",
			KeyFile:  "certs/n2.key",
			CAFile:   "certs/ca.pem",
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
}
