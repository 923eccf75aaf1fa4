package admin

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/httpserver"
)

// connectionGrace is the time that a client has for its first or next request before a new connection can replace its
// own. So a burst of clients waits in the queue of the listener, and disconnects no command.
const connectionGrace = 250 * time.Millisecond

// Serve serves the handler on a listener from Listen until ctx ends. It then
// ends the streams of events, completes the other running requests and closes
// the listener. It returns nil, or the error of the listener.
//
// Serve accepts Unix sockets and loopback addresses; for other listeners it
// returns ErrNotLoopback. A request over TCP must have localhost or a loopback
// address in its Host header. This protects against web pages that reach the
// API under their own host name. At most 64 connections are open at the same
// time, apart from those of the requests that count for Config.MaxStreams. A
// further one replaces the connection that has had no request for the longest time.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	if tcp, ok := listener.Addr().(*net.TCPAddr); ok {
		if !tcp.IP.IsLoopback() {
			return errors.Join(notLoopback(tcp.String()), listener.Close())
		}
		handler = requireLocalHost(handler)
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
