package daemon

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/internal/operate/httpserver"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage"
)

// webPart serves the web UI to browsers on this host.
type webPart struct {
	address  string
	listener net.Listener
}

func (p *webPart) Prepare(c *Config) error {
	p.address = c.Agent.Process.Web
	if p.address != "" {
		const key = "agent.web"
		c.Servers = append(c.Servers, Server{"the server at -web", c.Options.Names.Of(key), key, p.address, p.open, p.serve})
	}
	return nil
}

func (p *webPart) open(ctx context.Context, h Host) (_ io.Closer, err error) {
	if p.listener, err = h.ListenLocal(ctx, "tcp://"+p.address); err != nil {
		return nil, fmt.Errorf("-web: %w", err)
	}
	return p.listener, nil
}

func (*webPart) Start(context.Context, *Running) error { return nil }

func (p *webPart) serve(ctx context.Context, r *Running) error {
	page := livepage.CheckingHandler(livepage.NodeSource(r.Node), inventory.Local(r.Node))
	if r.Admin.ClusterState != nil {
		page = statePage(r.Admin.ClusterState).Beside(page)
	}
	return httpserver.ServeLocal(ctx, p.listener, page, r.Node.Logger())
}

// statePage returns the typed state for the web UI of an agent. Nobody has a token, so it shows no keys or values.
func statePage(store *clusterstate.Store) livepage.StatePage {
	fields := typedstate.NewService(typedstate.StoreOf(store))
	return livepage.StatePage{Catalog: func(ctx context.Context, isLocal bool) (typedstate.Catalog, error) {
		if !store.IsLoaded() {
			return typedstate.Catalog{}, clusterstate.ErrNotLoaded
		}
		return fields.Catalog(ctx, isLocal)
	}}
}

func (p *webPart) Announce(log *slog.Logger) {
	if p.listener != nil {
		log.Info("web UI", "url", "http://"+p.listener.Addr().String()+"/")
	}
}
