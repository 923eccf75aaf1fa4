package admin

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/operate/httpserver"
)

// Serve serves the handler on a listener from Listen until ctx is done. It then closes the event streams, lets other
// requests finish and closes the listener. It returns nil or the listener's error. For Handler and ReadOnlyHandler,
// it logs connections that it cannot accept to the node's logger, and otherwise to slog.Default.
//
// Serve accepts Unix sockets and loopback addresses, and returns ErrNotLoopback for other listeners. To prevent DNS
// rebinding, a request over TCP must have localhost or a loopback address in its Host header. At most 64 connections
// are open at once, not counting those that Config.MaxStreams limits. A new connection beyond that replaces the one
// that has been idle longest.
func Serve(ctx context.Context, listener net.Listener, api http.Handler) error {
	tcp, isTCP := listener.Addr().(*net.TCPAddr)
	isLoopback := isTCP && tcp.IP.IsLoopback()
	if !isLoopback && listener.Addr().Network() != "unix" {
		return errors.Join(notLoopback(listener.Addr().String()), listener.Close())
	}
	log := slog.Default()
	if h, isOwn := api.(*handler); isOwn {
		log = h.node.Logger()
	}
	return httpserver.ServeLocal(ctx, listener, api, log)
}

// isFromOtherPage reports whether a browser makes a request for a page of another origin. Even a link or a frame
// could occupy a stream of events.
func isFromOtherPage(r *http.Request) bool {
	// The site is "none" for an address that the user has typed. Old browsers send only the origin.
	site, origin := r.Header.Get("Sec-Fetch-Site"), r.Header.Get("Origin")
	return site == "cross-site" || site == "same-site" || site == "" && origin != "" && !strings.HasSuffix(origin, "://"+r.Host)
}
