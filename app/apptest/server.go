package apptest

import (
	"context"
	"net/http"
	"slices"

	"github.com/hearsay-gossip/hearsay/app/internal/member"
	"github.com/hearsay-gossip/hearsay/sim"
)

// server stands in for the HTTP server of one process. It implements stopping.Server. The simulator runs one function at a time, so
// it needs no mutex.
type server struct {
	node     *sim.Node
	handler  http.Handler
	requests member.Requests
	// cancels end the contexts of the running requests.
	cancels []*context.CancelFunc
	// isClosed is true once the stop has closed the port.
	isClosed bool
	// isAborted is true once the stop has broken the connections of the running requests.
	isAborted bool
}

// ServeHTTP gives a request a context that the stop can end.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	s.cancels = append(s.cancels, &cancel)
	defer func() {
		cancel()
		s.cancels = slices.DeleteFunc(s.cancels, func(other *context.CancelFunc) bool { return other == &cancel })
	}()
	s.requests.Serve(s.handler, w, r.WithContext(ctx))
	if s.isAborted {
		panic(http.ErrAbortHandler)
	}
}

// BeginStop does nothing, because simulated clients keep no connections.
func (*server) BeginStop() {}

func (s *server) FinishRequests(ctx context.Context) error {
	s.isClosed = true
	s.node.Handle(nil)
	return s.requests.Wait(ctx, s.node)
}

func (s *server) CancelRequests(ctx context.Context) {
	s.isAborted = true
	for _, cancel := range s.cancels {
		(*cancel)()
	}
	_ = s.requests.Wait(ctx, s.node) // the end of the process ends the others
}
