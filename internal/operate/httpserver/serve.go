package httpserver

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/logqueue"
)

// Limits of a server.
const (
	maxConnections = 64
	maxHeaderBytes = 16 << 10
	headerTimeout  = 5 * time.Second
	idleTimeout    = time.Minute
	// shutdownTimeout is how long Serve waits for running requests when it stops.
	shutdownTimeout = 5 * time.Second
)

// Serve serves a handler on a listener until ctx ends. It then ends the contexts of
// the running requests, waits until they are completed, and closes the listener. It
// returns nil, or the error of the listener. It logs the connections that it cannot accept, and panics of the handler.
//
// At most 64 connections are open at the same time. A further one replaces the connection
// that has had no request for the longest time, if that is at least grace. Otherwise it waits.
func Serve(ctx context.Context, listener net.Listener, handler http.Handler, grace time.Duration, log *slog.Logger) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	connections := newLimitedListener(listener, grace)
	server := &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext:       connections.withConnection,
		ConnState:         connections.setState,
		// The server logs when it cannot accept a connection, and Shutdown waits for that.
		ErrorLog: slog.NewLogLogger(logqueue.Wrap(log).Handler(), slog.LevelError),
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(connections) }()
	select {
	case err := <-ended:
		return errors.Join(err, server.Close())
	case <-ctx.Done():
	}
	shutdown, stop := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer stop()
	if err := server.Shutdown(shutdown); err != nil {
		_ = server.Close() // ends the remaining requests
	}
	<-ended
	return nil
}
