package agent

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/agent/dns"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
)

// dnsWarningInterval is the least time between two warnings about clients outside of the allowed networks.
const dnsWarningInterval = 10 * time.Minute

// dnsPart serves DNS records for the members.
type dnsPart struct {
	settings.Access
	sockets *dns.Sockets
	service *servicePart
	// warnedAt is used only by isAllowed.
	warnedAt time.Time
}

func (p *dnsPart) Prepare(c *daemon.Config) error {
	p.Access = c.Agent.Access
	if p.DNS.IsValid() {
		p.logNames(c)
		c.Servers = append(c.Servers, daemon.Server{
			Name: "the DNS server", Setting: "-dns", Key: "agent.dns", Address: p.DNS.String(), Open: p.open, Serve: p.serve,
		})
	}
	return nil
}

// logNames tells the operator the labels that DNS has for those names of this node that it cannot spell.
func (*dnsPart) logNames(c *daemon.Config) {
	for _, name := range slices.Concat([]string{c.Node.NodeID}, c.Node.Roles, slices.Sorted(maps.Keys(c.Node.Services))) {
		if !dns.IsSpellable(name) {
			c.Log.Info("a name is spelled differently in DNS", "name", name, "label", dns.Label(name))
		}
	}
}

func (p *dnsPart) open(ctx context.Context, h daemon.Host) (_ io.Closer, err error) {
	if p.sockets, err = dns.Listen(ctx, dns.Network{ListenPacket: h.ListenPacket, Listen: h.ListenPublic}, p.DNS); err != nil {
		return nil, setting.Errorf("{-dns}: %w: %s", err, dnsRemedy(p.DNS, err))
	}
	return p.sockets, nil
}

// dnsRemedy says what to do if the sockets cannot be opened.
func dnsRemedy(address netip.AddrPort, err error) string {
	const firstUnprivilegedPort = 1024
	switch {
	case errors.Is(err, fs.ErrPermission) && address.Port() < firstUnprivilegedPort:
		return "a port below 1024 needs a privilege: use port 8600 and let your resolver forward to it, or with systemd add " +
			"AmbientCapabilities=CAP_NET_BIND_SERVICE and CapabilityBoundingSet=CAP_NET_BIND_SERVICE to the unit"
	case oserror.Is(err, syscall.EADDRINUSE) && address.Port() == 53:
		return "another DNS server, such as systemd-resolved or dnsmasq, has this port: give one address of this host that it " +
			"does not use, or use port 8600 and let it forward to that"
	}
	return "give an address of this host with a port that is free for UDP and TCP, such as 8600"
}

func (*dnsPart) Start(context.Context, *daemon.Running) error { return nil }

func (p *dnsPart) serve(ctx context.Context, r *daemon.Running) error {
	p.sockets.IsAllowed = func(client netip.Addr) bool { return p.isAllowed(r.Log, client) }
	p.service.awaitFirstResults(ctx, r.Node) // queries wait in the sockets
	p.sockets.Serve(ctx, r.Node, p.DNSDomain)
	return nil
}

// isAllowed reports whether a client gets records over UDP. If not, it tells the operator, because a client that does not
// retry over TCP sees only an empty answer.
func (p *dnsPart) isAllowed(log *slog.Logger, client netip.Addr) bool {
	if slices.ContainsFunc(p.DNSAllow, func(n settings.Network) bool { return n.Contains(client) }) {
		return true
	}
	if time.Since(p.warnedAt) >= dnsWarningInterval {
		p.warnedAt = time.Now()
		var networks []string
		for _, n := range p.DNSAllow {
			networks = append(networks, n.String())
		}
		log.Warn("a DNS client outside of agent.dns_allow gets records only over TCP", "client", client.String(),
			"remedy", "if you trust it, restart with -dns-allow "+strings.Join(append(networks, client.String()), ","))
	}
	return false
}

func (p *dnsPart) Announce(log *slog.Logger) {
	if p.sockets != nil {
		log.Info("DNS server", "address", p.sockets.Addr().String(), "domain", p.DNSDomain)
	}
}
