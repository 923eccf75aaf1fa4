package daemon

import (
	"context"
	"io"
	"net"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/status"
)

// metricsPart serves metrics and probes to other hosts.
type metricsPart struct {
	address  string
	listener net.Listener
}

func (p *metricsPart) Prepare(c *Config) error {
	p.address = c.Agent.Process.Metrics
	if p.address != "" {
		const key = "agent.metrics"
		c.Servers = append(c.Servers, Server{"the server at -metrics", c.Options.Names.Of(key), key, p.address, p.open, p.serve})
	}
	return nil
}

func (p *metricsPart) open(ctx context.Context, h Host) (_ io.Closer, err error) {
	if p.listener, err = h.ListenPublic(ctx, "tcp", p.address); err != nil {
		return nil, setting.Errorf("{-metrics}: %w: give an address of this host with a free port", err)
	}
	return p.listener, nil
}

func (*metricsPart) Start(context.Context, *Running) error { return nil }

func (p *metricsPart) serve(ctx context.Context, r *Running) error {
	return status.Serve(ctx, p.listener, status.Handler(r.Node))
}

// boundAddress returns the address for the log, with the port that the system has chosen.
func (p *metricsPart) boundAddress() string {
	if p.listener == nil {
		return "none"
	}
	return p.listener.Addr().String()
}
