package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/dns"
	"github.com/hearsay-gossip/hearsay/internal/livepage"
	"github.com/hearsay-gossip/hearsay/status"
)

// servers contains the listeners of an agent.
type servers struct {
	// admin is for this host only.
	admin net.Listener
	// readOnly is for this host only, too. It is nil without -read-only.
	readOnly net.Listener
	// dns is nil without -dns. It answers for the names in domain.
	dns    *dns.Sockets
	domain string
	// metrics is for other hosts. It is nil without -metrics.
	metrics net.Listener
	// web is for browsers on this host. It is nil without -web.
	web net.Listener
}

// listen opens the listeners. The caller closes them.
func (a *agent) listen(ctx context.Context) (s servers, err error) {
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	if s.admin, err = a.host.listenAdmin(ctx, a.address, a.access.group); errors.Is(err, admin.ErrInUse) {
		return s, fmt.Errorf("an agent is running on this host: to start a second one, give other values for -id, -listen and -admin\n%w", err)
	} else if err != nil {
		return s, fmt.Errorf("%s: %w", adminSource(a.address), err)
	}
	if a.access.ReadOnly != "" {
		if s.readOnly, err = a.host.listenAdmin(ctx, a.access.ReadOnly, a.access.readOnlyGroup); err != nil {
			return s, fmt.Errorf("-read-only: %w", err)
		}
	}
	if s.domain = a.access.DNSDomain; a.access.DNS.IsValid() {
		if s.dns, err = dns.Listen(ctx, dns.Network{ListenPacket: a.host.listenPacket, Listen: a.host.listenPublic}, a.access.DNS); err != nil {
			return s, fmt.Errorf("-dns: %w: give an address of this host with a port that is free for UDP and TCP, such as 8600", err)
		}
	}
	if a.metrics != "" {
		if s.metrics, err = a.host.listenPublic(ctx, "tcp", a.metrics); err != nil {
			return s, fmt.Errorf("-metrics: %w: give an address of this host with a free port", err)
		}
	}
	if a.web != "" {
		s.web, err = a.host.listenPage(ctx, a.web)
	}
	return s, err
}

// listenAdmin opens a listener for the admin API. group may be nil.
func (h host) listenAdmin(ctx context.Context, address string, group *int) (net.Listener, error) {
	if group == nil {
		return h.listenLocal(ctx, address)
	}
	if err := openDefaultFolder(address); err != nil {
		return nil, err
	}
	return h.listenForGroup(ctx, address, *group)
}

// close closes the listeners.
func (s servers) close() {
	for _, listener := range []net.Listener{s.admin, s.readOnly, s.metrics, s.web} {
		if listener != nil {
			_ = listener.Close()
		}
	}
	if s.dns != nil {
		_ = s.dns.Close()
	}
}

// metricsAddress returns the address for other hosts, with the port that the system has
// chosen.
func (s servers) metricsAddress() string {
	if s.metrics == nil {
		return "none"
	}
	return s.metrics.Addr().String()
}

// serve serves a node until ctx ends or a listener fails.
func (s servers) serve(ctx context.Context, node *hearsay.Node, config admin.Config) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var running sync.WaitGroup
	var mu sync.Mutex // guards failure
	var failure error
	start := func(name string, serve func() error) {
		running.Go(func() {
			defer stop() // the other servers end, too
			if err := serve(); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failure = errors.Join(failure, fmt.Errorf("%s has failed: %w", name, err))
			}
		})
	}
	start("the admin API", func() error { return admin.Serve(ctx, s.admin, admin.Handler(node, config)) })
	if s.readOnly != nil {
		config.Logger.Info("read-only admin API", "address", admin.Address(s.readOnly))
		start("the server at -read-only", func() error { return admin.Serve(ctx, s.readOnly, admin.ReadOnlyHandler(node, config)) })
	}
	if s.dns != nil {
		config.Logger.Info("DNS server", "address", s.dns.Addr().String(), "domain", s.domain)
		running.Go(func() { s.dns.Serve(ctx, node, s.domain) })
	}
	if s.metrics != nil {
		start("the server at -metrics", func() error { return status.Serve(ctx, s.metrics, status.Handler(node)) })
	}
	if s.web != nil {
		page := livepage.Handler(livepage.NodeSource(node), nil)
		if config.ClusterState != nil {
			page = agentStatePage(config.ClusterState).Beside(page)
		}
		start("the server at -web", func() error { return admin.Serve(ctx, s.web, page) })
	}
	running.Wait()
	return failure
}
