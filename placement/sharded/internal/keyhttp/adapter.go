package keyhttp

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/httproutes"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/semaphore"
)

// MaxBytes is the maximum size of the body of a request or response.
const MaxBytes = 16 << 20

// Router makes the keyed calls of a service. Each method returns nil once the request has its response.
type Router interface {
	// RouteByKey takes a request to the leaseholder of a key.
	RouteByKey(ctx context.Context, key string, q *Request) *Failure
	// RouteToAll takes a part of a request to each member, and joins their responses.
	RouteToAll(ctx context.Context, q *Request) *Failure
}

// Failure says why a request has no response.
type Failure struct {
	Reason string
	// MayHaveChanged is false if the request certainly had no effect.
	MayHaveChanged bool
	// IsFinal is true if another attempt is useless.
	IsFinal bool
}

func (f *Failure) response() *response {
	if f.MayHaveChanged {
		return errorResponse(http.StatusGatewayTimeout, "the change may or may not have been made: %s", f.Reason)
	}
	if f.IsFinal {
		return errorResponse(http.StatusServiceUnavailable, "nothing was done: %s", f.Reason)
	}
	return errorResponse(http.StatusServiceUnavailable, "no member has answered for the key, and nothing was done: try again (%s)", f.Reason)
}

// Scope says which members run a request.
type Scope int

const (
	// OneKey is the leaseholder of a key.
	OneKey Scope = iota
	// AllMembers is every member.
	AllMembers
)

// Config configures an Adapter. All fields are required.
type Config struct {
	Router Router
	// ProcessRoutes count unless Adapter.Routes is called.
	ProcessRoutes *httproutes.Routes
	// MaxBody limits the body of a request, up to MaxBytes.
	MaxBody int
	// Timeout limits the wait of a large body for memory.
	Timeout time.Duration
	Log     *slog.Logger
}

// Adapter is the HTTP side of one service. It is safe for concurrent use.
type Adapter struct {
	node        hearsay.AnyNode
	isSimulated bool
	config      Config
	ownRoutes   httproutes.Routes
	// wrappedAt is the time of the first call of Handler or All, or nil.
	wrappedAt atomic.Pointer[time.Time]
	// room has clientBytes.
	room semaphore.Semaphore
	// arrivals has an *arrival by its ticket while a forwarded request is on its way through the routes.
	arrivals sync.Map
}

// New returns an adapter.
func New(node hearsay.AnyNode, config Config) *Adapter {
	return &Adapter{
		node:        node,
		isSimulated: hearsay.RuntimeOf(node).Simulated(),
		config:      config,
		room:        semaphore.Semaphore{Capacity: clientBytes},
	}
}

// Handler is sharded.Service.Handler.
func (a *Adapter) Handler(keyOf func(*http.Request) string, handler http.Handler) http.Handler {
	return a.wrap(OneKey, handler, func(ctx context.Context, q *Request) *Failure {
		return a.config.Router.RouteByKey(ctx, q.key(keyOf), q)
	})
}

// All is sharded.Service.All.
func (a *Adapter) All(handler http.Handler) http.Handler {
	return a.wrap(AllMembers, handler, a.config.Router.RouteToAll)
}

// wrap returns a handler that routes the requests of clients, and runs those that other members have forwarded.
func (a *Adapter) wrap(scope Scope, handler http.Handler, route func(context.Context, *Request) *Failure) http.Handler {
	a.wrappedAt.CompareAndSwap(nil, new(a.node.Now()))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := &Request{adapter: a, http: r, handler: handler}
		if scope == OneKey {
			q.header = w.Header()
		}
		if r.Header[ticketHeader] != nil {
			a.serveMember(scope, q).writeTo(w)
		} else {
			a.serveClient(q, route).writeTo(w)
		}
	})
}

func (a *Adapter) serveClient(q *Request, route func(context.Context, *Request) *Failure) *response {
	if err := a.checkRoutes(q.http); err != nil { // a single member could do without them, but should show the mistake
		return errorResponse(http.StatusInternalServerError, "nothing was done on %s: %v", a.node.ID(), err)
	}
	body, free, problem := a.readContent(q.http)
	if problem != nil {
		return problem
	}
	defer free()
	q.requestBody = body
	if failure := route(q.http.Context(), q); failure != nil {
		return failure.response()
	}
	return q.response
}
