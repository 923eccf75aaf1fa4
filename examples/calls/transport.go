package main

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// transports returns a function for the transport of each member. It writes certificates to dir. The examples udp,
// quic, tcp and memory explain each kind.
func transports(ctx context.Context, kind, dir string) (func(id string) (transport.Opener, error), error) {
	listen := netip.MustParseAddrPort("127.0.0.1:0")
	switch kind {
	case "udp":
		keys, err := udp.NewKeyring(udp.NewKey())
		return func(string) (transport.Opener, error) { return udp.Config{Listen: listen, Keys: keys}, nil }, err
	case "quic", "tcp":
		ca, err := devca.New(cluster, devca.Options{})
		if err != nil {
			return nil, err
		}
		return func(id string) (transport.Opener, error) {
			own, err := ca.Issue(id, devca.Options{})
			if err != nil {
				return nil, err
			}
			if kind == "tcp" {
				return tcp.Config{Listen: listen, CertFile: own.CertFile(dir), KeyFile: own.KeyFile(dir), CAFile: ca.Pair.CertFile(dir)}, own.Write(dir, false)
			}
			return quic.Config{Listen: listen, CertFile: own.CertFile(dir), KeyFile: own.KeyFile(dir), CAFile: ca.Pair.CertFile(dir)}, own.Write(dir, false)
		}, ca.Write(dir, false)
	case "memory":
		network, err := memory.NewNetwork(memory.NetworkConfig{Link: memory.Link{Latency: 2 * time.Millisecond, Loss: 0.02}})
		if err != nil {
			return nil, err
		}
		go memory.Drive(ctx, network, time.Millisecond)
		return func(string) (transport.Opener, error) { return memory.Config{Network: network}, nil }, nil
	}
	return nil, fmt.Errorf("-transport %q: use udp, quic, tcp or memory", kind)
}
