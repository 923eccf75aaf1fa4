// Command tcp runs a cluster of five nodes over TCP with TLS. Each node has a certificate
// that contains its ID and the cluster's name.
package main

import (
	"log"
	"net/netip"
	"os"

	"github.com/hearsay-gossip/hearsay/examples/internal/demo"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	dir, err := os.MkdirTemp("", "hearsay-tcp")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	// The command "hearsay cert" creates the same files for development.
	ca, err := devca.New(demo.Cluster, devca.Options{})
	if err != nil {
		return err
	}
	if err := ca.Write(dir, false); err != nil {
		return err
	}
	return demo.Run(func(id string) (transport.Opener, error) {
		certificate, err := ca.Issue(id, devca.Options{})
		if err != nil {
			return nil, err
		}
		if err := certificate.Write(dir, false); err != nil {
			return nil, err
		}
		return tcp.Config{
			Listen:   netip.MustParseAddrPort("127.0.0.1:0"),
			CertFile: certificate.CertFile(dir),
			KeyFile:  certificate.KeyFile(dir),
			CAFile:   ca.Pair.CertFile(dir),
		}, nil
	})
}
