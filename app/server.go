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
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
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
	// busy has as its keys the connections with a running request, each a *net.TCPConn.
	busy sync.Map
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
	switch {
	case oserror.Is(err, syscall.EADDRINUSE), oserror.Is(err, syscall.EACCES):
		return nil, fmt.Errorf("the HTTP server cannot listen: %w: give a free port, as with -http %s", err, withOtherPort(service))
	case err != nil:
		return nil, fmt.Errorf("the HTTP server cannot listen: %w: give -http a port, or an address of this host", err)
	}
	return listener, nil
}

// withOtherPort returns an example for -http. It keeps the host of a service, because a bare port may be reachable only on loopback.
func withOtherPort(service string) string {
	at := strings.LastIndex(service, ":") + 1
	port := "8081"
	if service[at:] == port {
		port = "8082"
	}
	return notation.ShellWord(service[:at] + port)
}

func newServer(node *hearsay.Node, listener net.Listener, handler http.Handler, log *slog.Logger) *server {
	base, cancel := context.WithCancel(context.Background())
	s := &server{node: node, listener: listener, cancelRequests: cancel, ended: make(chan error, 1)}
	s.http = http.Server{
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelError),
		BaseContext:       func(net.Listener) context.Context { return base },
		ConnState:         s.noteState,
		Protocols:         new(http.Protocols),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if s.isStopping.Load() {
				w.Header().Set("Connection", "close") // the client's next connection can go to another member
			}
			s.requests.Serve(handler, w, r)
		}),
	}
	s.http.Protocols.SetHTTP1(true)
	s.http.Protocols.SetUnencryptedHTTP2(true)
	return s
}

func (s *server) noteState(conn net.Conn, state http.ConnState) {
	if tcp, isTCP := conn.(*net.TCPConn); isTCP && state == http.StateActive {
		s.busy.Store(tcp, nil)
	} else {
		s.busy.Delete(conn)
	}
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
	s.abort()
	_ = s.requests.Wait(ctx, s.node) // the others have no client any more
}

// abort breaks the connections, except hijacked ones, and only then ends the contexts. A handler takes that end for a client that has
// gone, and just returns, which would send a success or complete a partial body.
func (s *server) abort() {
	for conn := range s.busy.Range {
		_ = conn.(*net.TCPConn).SetLinger(0) // a reset, because in HTTP/1.0 an orderly close completes the body
	}
	_ = s.http.Close() // an error of the listener is also that of Serve
	s.cancelRequests()
}

// close ends all connections, and returns the failure of the listener, if any.
func (s *server) close() error {
	s.abort()
	err := <-s.ended
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("the HTTP server has failed: %w", err)
}
