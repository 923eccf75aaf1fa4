package agent

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/agent/dns"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

// dnsPart serves DNS records for the members.
type dnsPart struct {
	settings.Access
	sockets *dns.Sockets
}

func (p *dnsPart) prepare(c *agentConfig) error {
	if p.Access = c.agent.Access; p.DNS.IsValid() {
		p.logNames(c)
		c.servers = append(c.servers, server{"the DNS server", "-dns", p.DNS.String(), p.open, p.serve})
	}
	return nil
}

// logNames tells the operator the labels that DNS has for those names of this node that it cannot spell.
func (*dnsPart) logNames(c *agentConfig) {
	for _, name := range slices.Concat([]string{c.node.NodeID}, c.node.Roles, slices.Sorted(maps.Keys(c.node.Services))) {
		if label := dns.Label(name); label != name {
			c.log.Info("a name is spelled differently in DNS", "name", name, "label", label)
		}
	}
}

func (p *dnsPart) open(ctx context.Context, h Host) (_ io.Closer, err error) {
	if p.sockets, err = dns.Listen(ctx, dns.Network{ListenPacket: h.ListenPacket, Listen: h.ListenPublic}, p.DNS); err != nil {
		return nil, fmt.Errorf("-dns: %w: give an address of this host with a port that is free for UDP and TCP, such as 8600", err)
	}
	return p.sockets, nil
}

func (*dnsPart) start(context.Context, *runningAgent) error { return nil }

func (p *dnsPart) serve(ctx context.Context, r *runningAgent) error {
	p.sockets.Serve(ctx, r.node, p.DNSDomain)
	return nil
}

func (p *dnsPart) announce(log *slog.Logger) {
	if p.sockets != nil {
		log.Info("DNS server", "address", p.sockets.Addr().String(), "domain", p.DNSDomain)
	}
}
