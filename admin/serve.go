package admin

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/operate/httpserver"
)

// connectionGrace is the time that a client has for its first or next request before a new connection can replace its
// own. So a burst of clients waits in the queue of the listener, and disconnects no command.
const connectionGrace = 250 * time.Millisecond

// Serve serves the handler on a listener from Listen until ctx is done. It then closes the event streams, lets other
// requests finish and closes the listener. It returns nil or the listener's error. For Handler and ReadOnlyHandler,
// it logs connections that it cannot accept to the node's logger, and otherwise to slog.Default.
//
// Serve accepts Unix sockets and loopback addresses, and returns ErrNotLoopback for other listeners. To prevent DNS
// rebinding, a request over TCP must have localhost or a loopback address in its Host header. At most 64 connections
// are open at once, not counting those that Config.MaxStreams limits. A new connection beyond that replaces the one
// that has been idle longest.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	if tcp, ok := listener.Addr().(*net.TCPAddr); ok {
		if !tcp.IP.IsLoopback() {
			return errors.Join(notLoopback(tcp.String()), listener.Close())
		}
		handler = httpserver.WithLogger(requireLocalHost(handler), httpserver.LoggerOf(handler))
	} else if listener.Addr().Network() != "unix" {
		return errors.Join(notLoopback(listener.Addr().String()), listener.Close())
	}
	return httpserver.Serve(ctx, listener, handler, connectionGrace)
}

// requireLocalHost refuses requests whose Host header is not this host.
func requireLocalHost(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = strings.Trim(r.Host, "[]") // there is no port
		}
		if address, err := netip.ParseAddr(host); host != "localhost" && (err != nil || !address.Unmap().IsLoopback()) {
			write(w, httpStatuses[CodeBadHost], newError(CodeBadHost, "the request is for the host %q: use 127.0.0.1, [::1] or localhost", r.Host))
			return
		}
		handler.ServeHTTP(w, r)
	})
}

// isFromOtherPage reports whether a browser makes a request for a page of another origin. Even a link or a frame
// could occupy a stream of events.
func isFromOtherPage(r *http.Request) bool {
	// The site is "none" for an address that the user has typed. Old browsers send only the origin.
	site, origin := r.Header.Get("Sec-Fetch-Site"), r.Header.Get("Origin")
	return site == "cross-site" || site == "same-site" || site == "" && origin != "" && !strings.HasSuffix(origin, "://"+r.Host)
}
