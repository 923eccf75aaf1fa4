package status

import (
	"context"
	"log/slog"
	"net"
	"net/http"

	"github.com/hearsay-gossip/hearsay/internal/operate/httpserver"
)

// Serve serves a handler on a listener until ctx is done. It then cancels the running requests, waits for them to
// return, and closes the listener. It returns nil or the listener's error. For Handler, it logs connections that it
// cannot accept to the node's logger, and otherwise to slog.Default.
//
// At most 64 connections are open at once. A new connection beyond that replaces the one that has been idle longest, or
// waits if none is idle.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	log := slog.Default()
	if m, isOwn := handler.(monitor); isOwn {
		log = m.node.Logger()
	}
	return httpserver.Serve(ctx, listener, handler, 0, log)
}
