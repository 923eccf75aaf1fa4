package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/notation"
)

// checkOnly checks what a start would read, and prints the result. It binds no address and changes no file, so
// it works beside a running agent.
func (a *agent) checkOnly(ctx context.Context, cfg hearsay.Config, stdout io.Writer) error {
	problems := []error{cfg.CheckFiles()}
	if file, ok := cfg.Resolver.(discovery.File); ok {
		file.Lookup = anyHost{}
		_, err := file.Resolve(ctx)
		problems = append(problems, err)
	}
	if err := admin.CheckAddress(a.address); err != nil && a.address != "" {
		problems = append(problems, fmt.Errorf("-admin: %w", err))
	}
	if _, port, _ := net.SplitHostPort(a.web); port != "" && port != "0" && (a.metrics == a.web || a.metrics == ":"+port || a.address == "tcp://"+a.web) {
		problems = append(problems, fmt.Errorf("-web has the port %s of -metrics or -admin: give another one", port))
	}
	if err := errors.Join(problems...); err != nil {
		return invalidConfig(err)
	}
	_, err := fmt.Fprintf(stdout, "the configuration of node %q in cluster %q is valid\n", cfg.NodeID, cfg.Cluster)
	return err
}

// anyHost finds each name that a host can have. A seed need not exist before the node starts.
type anyHost struct{ discovery.Lookup }

func (anyHost) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	if !notation.IsHost(host) {
		return nil, errors.New("it is no host name and no IP address: write it like seed-1.example.com or 10.0.0.7:7946")
	}
	return []netip.Addr{netip.IPv6Loopback()}, nil
}
