package status

import (
	"context"
	"net"
	"net/http"

	"github.com/hearsay-gossip/hearsay/internal/httpserver"
)

// Serve serves a handler on a listener until ctx ends. It then ends the contexts of
// the running requests, waits until they are completed, and closes the listener. It
// returns nil, or the error of the listener.
//
// At most 64 connections are open at the same time. A further one replaces the connection
// that has had no request for the longest time. If all have a running request, it waits.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	return httpserver.Serve(ctx, listener, handler, 0)
}
