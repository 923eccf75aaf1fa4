package agent

import (
	"context"
	"fmt"
	"io"
	"net"

	"github.com/hearsay-gossip/hearsay/status"
)

// metricsPart serves metrics and probes to other hosts.
type metricsPart struct {
	address  string
	listener net.Listener
}

func (p *metricsPart) prepare(c *agentConfig) error {
	p.address = c.agent.Process.Metrics
	if p.address != "" {
		c.servers = append(c.servers, server{"the server at -metrics", c.options.Names.Of("agent.metrics"), p.address, p.open, p.serve})
	}
	return nil
}

func (p *metricsPart) open(ctx context.Context, h Host) (_ io.Closer, err error) {
	if p.listener, err = h.ListenPublic(ctx, "tcp", p.address); err != nil {
		return nil, fmt.Errorf("-metrics: %w: give an address of this host with a free port", err)
	}
	return p.listener, nil
}

func (*metricsPart) start(context.Context, *runningAgent) error { return nil }

func (p *metricsPart) serve(ctx context.Context, r *runningAgent) error {
	return status.Serve(ctx, p.listener, status.Handler(r.node))
}

// boundAddress returns the address for the log, with the port that the system has chosen.
func (p *metricsPart) boundAddress() string {
	if p.listener == nil {
		return "none"
	}
	return p.listener.Addr().String()
}
