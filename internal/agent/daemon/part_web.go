package daemon

import (
	"context"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"os"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/internal/operate/httpserver"
	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage"
)

// webPart serves the web UI to browsers on this host.
type webPart struct {
	address  string
	listener net.Listener
	link     livepage.Link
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
		return nil, setting.Errorf("{-web}: %w", err)
	}
	p.link = livepage.NewLink(p.listener.Addr())
	return p.listener, nil
}

func (*webPart) Start(context.Context, *Running) error { return nil }

func (p *webPart) serve(ctx context.Context, r *Running) error {
	page := livepage.Handler(livepage.NodeSource(r.Node), inventory.Local(r.Node))
	if r.Admin.ClusterState != nil {
		page = livepage.StatePage{Reader: newStateReader(r.Admin.ClusterState)}.Beside(page)
	}
	return httpserver.ServeLocal(ctx, p.listener, p.link.Guard(page), r.Node.Logger())
}

// Announce leaves out the secret, because others may read the log.
func (p *webPart) Announce(log *slog.Logger) {
	if p.listener != nil {
		log.Info("web UI started; hearsay ui prints its link", "address", p.listener.Addr().String())
	}
}

// secretURL returns the link to the UI, or "" if there is none.
func (p *webPart) secretURL() string {
	if p.listener == nil {
		return ""
	}
	return p.link.URL()
}

// WithWebLink lets Host.WebLink find the web UI of a process that serves an admin API without being a daemon.
func WithWebLink(api http.Handler, link livepage.Link) http.Handler {
	host, _ := os.Hostname() // after an error, the command gets the same empty name
	return withProfile(api, func() *profile { return &profile{Host: host, WebLink: link.URL()} })
}

// WebLink returns the link to the web UI of the daemon at an admin address. It is "" if none answers there, if it serves no UI or
// is behind a read-only address, or if its loopback address is that of another host.
func (h Host) WebLink(address string) string {
	found, err := h.askProfile(address)
	if host, _ := os.Hostname(); err != nil || found.Host != host {
		return ""
	}
	return found.WebLink
}

// stateReader is the livepage.StateReader for the cluster state of this process.
type stateReader struct {
	store  *clusterstate.Store
	fields *typedstate.Service
}

func newStateReader(store *clusterstate.Store) stateReader {
	return stateReader{store, typedstate.NewService(typedstate.StoreOf(store))}
}

func (s stateReader) Catalog(ctx context.Context, isLocal bool) (typedstate.Catalog, error) {
	if !s.store.IsLoaded() {
		return typedstate.Catalog{}, clusterstate.ErrNotLoaded
	}
	return s.fields.Catalog(ctx, isLocal)
}

func (s stateReader) Entries(ctx context.Context, q typedstate.Query) iter.Seq2[typedstate.Entry, error] {
	return func(yield func(typedstate.Entry, error) bool) {
		if !s.store.IsLoaded() {
			yield(typedstate.Entry{}, clusterstate.ErrNotLoaded)
			return
		}
		entries, err := s.fields.Entries(ctx, q)
		if err != nil {
			yield(typedstate.Entry{}, err)
			return
		}
		entries(func(e typedstate.Entry) bool { return yield(e, nil) })
	}
}
