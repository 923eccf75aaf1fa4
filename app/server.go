package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
)

const (
	headerTimeout = 10 * time.Second
	// idleTimeout is longer than load balancers keep a connection, so that they never use one that the server is closing.
	idleTimeout = 15 * time.Minute
	// quietTime without a new request shows that the clients of a stopping member have moved on.
	quietTime = time.Second
)

// server serves the program's handler, and stops without failing a request.
type server struct {
	http http.Server
	log  *slog.Logger
	// address is where the server listens.
	address string
	// ended receives the result of http.Server.Serve.
	ended chan error
	// isStopping is true from awaitQuiet on, and lateRequests counts the requests since then.
	isStopping   atomic.Bool
	lateRequests atomic.Int64
}

// listen opens the address of a service. A bare port is opened on nodeIP, where the node listens, so that a member on loopback
// is not exposed.
func listen(ctx context.Context, host daemon.Host, service string, nodeIP netip.Addr) (net.Listener, error) {
	address := service
	if port := strings.TrimPrefix(service, ":"); !strings.Contains(port, ":") {
		address = net.JoinHostPort(nodeIP.String(), port)
	}
	listener, err := host.ListenPublic(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("the HTTP server cannot listen: %w: give a free port, as with -http 8081", err)
	}
	return listener, nil
}

// startServer begins to serve. It calls onFailure if the listener fails.
func startServer(listener net.Listener, handler http.Handler, log *slog.Logger, onFailure func()) *server {
	s := &server{log: log, address: listener.Addr().String(), ended: make(chan error, 1)}
	s.http = http.Server{
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelError),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if s.isStopping.Load() {
				s.lateRequests.Add(1)
				w.Header().Set("Connection", "close") // the client's next connection can go to another member
			}
			handler.ServeHTTP(w, r)
		}),
	}
	go func() {
		err := s.http.Serve(listener)
		s.ended <- err
		if !errors.Is(err, http.ErrServerClosed) {
			onFailure()
		}
	}()
	return s
}

// awaitQuiet keeps serving until no more requests arrive, or up to a limit. A drain can take only milliseconds, and a load balancer
// needs longer to notice that the member is no longer ready.
func (s *server) awaitQuiet(ctx context.Context, limit time.Duration) {
	s.isStopping.Store(true)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		before := s.lateRequests.Load()
		select {
		case <-time.After(quietTime):
		case <-ctx.Done():
			return
		}
		if s.lateRequests.Load() == before {
			return
		}
	}
}

// shutDown closes the listener, and waits for the running requests until ctx ends.
func (s *server) shutDown(ctx context.Context) {
	if err := s.http.Shutdown(ctx); err != nil {
		s.log.Warn("leaving while HTTP requests still run; to wait longer, raise agent.leave_timeout", "error", err)
	}
}

// close ends all connections, and returns the failure of the listener, if any.
func (s *server) close() error {
	_ = s.http.Close() // an error of the listener is also that of Serve
	err := <-s.ended
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("the HTTP server has failed: %w", err)
}
