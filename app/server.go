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

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
)

const (
	headerTimeout = 10 * time.Second
	// idleTimeout is longer than load balancers keep a connection, so that they never use one that the server is closing.
	idleTimeout = 15 * time.Minute
)

// server serves the program's handler. It implements stopping.Server.
type server struct {
	http     http.Server
	node     *hearsay.Node
	listener net.Listener
	requests member.Requests
	// cancelRequests ends the contexts of all requests.
	cancelRequests context.CancelFunc
	// ended receives the result of http.Server.Serve.
	ended chan error
	// isStopping is true from BeginStop on.
	isStopping atomic.Bool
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

func newServer(node *hearsay.Node, listener net.Listener, handler http.Handler, log *slog.Logger) *server {
	base, cancel := context.WithCancel(context.Background())
	s := &server{node: node, listener: listener, cancelRequests: cancel, ended: make(chan error, 1)}
	s.http = http.Server{
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelError),
		BaseContext:       func(net.Listener) context.Context { return base },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if s.isStopping.Load() {
				w.Header().Set("Connection", "close") // the client's next connection can go to another member
			}
			s.requests.Serve(handler, w, r)
		}),
	}
	return s
}

// serve serves until the stop. It calls onFailure if the listener fails.
func (s *server) serve(onFailure func()) {
	err := s.http.Serve(s.listener)
	s.ended <- err
	if !errors.Is(err, http.ErrServerClosed) {
		onFailure()
	}
}

func (s *server) BeginStop() { s.isStopping.Store(true) }

// FinishRequests does not wait for hijacked connections, such as WebSockets, which have no end of their own.
func (s *server) FinishRequests(ctx context.Context) error { return s.http.Shutdown(ctx) }

func (s *server) CancelRequests(ctx context.Context) {
	s.cancelRequests()
	_ = s.requests.Wait(ctx, s.node) // close ends the connections of the others
}

// close ends all connections, and returns the failure of the listener, if any.
func (s *server) close() error {
	s.cancelRequests()
	_ = s.http.Close() // an error of the listener is also that of Serve
	err := <-s.ended
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("the HTTP server has failed: %w", err)
}
