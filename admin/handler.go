package admin

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
	"github.com/hearsay-gossip/hearsay/internal/operate/httpserver"
	"github.com/hearsay-gossip/hearsay/internal/operate/lending"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
	"github.com/hearsay-gossip/hearsay/status"
)

// handler serves one node.
type handler struct {
	node *hearsay.Node
	Config
	status, metrics http.Handler
	isReadOnly      bool
	// kv and fields are nil without Config.ClusterState.
	kv     *kvv1.KVState
	fields *typedstate.Service
	// maps reaches the sharded maps of all members.
	maps *typedmaps.Service

	// loopWaiter has capacity 1 and contains a token while a goroutine waits for
	// the node's loop. If the loop hangs, one goroutine hangs with it, not one for
	// each request.
	loopWaiter chan struct{}
	// streams and commands each have MaxStreams places.
	streams, commands places
	// imports has one place, because an import keeps its input in memory.
	imports places
	// largeBody has capacity 1, and contains a token while a request with a large body is served (body.go).
	largeBody chan struct{}

	lender                    lending.Lender
	lockWaiters, lockRenewals places
}

// Handler returns the admin API of a node. The package documentation lists the
// endpoints. The handler has no authentication: Serve restricts it to this
// host, and a program that serves it in another way must restrict access
// itself. All paths begin with /v1/. Use http.StripPrefix to serve them under
// another path.
func Handler(node *hearsay.Node, cfg Config) http.Handler { return newHandler(node, cfg) }

// ReadOnlyHandler is like Handler, but responds with CodeReadOnly to requests that change something or call other
// members, except for /v1/safe-to-discard. Its clients can read everything the node knows: members, metadata, member state,
// cluster state, findings and metrics. Config.MaxStreams applies to each handler separately.
func ReadOnlyHandler(node *hearsay.Node, cfg Config) http.Handler {
	h := newHandler(node, cfg)
	h.isReadOnly = true
	return h
}

func newHandler(node *hearsay.Node, cfg Config) *handler {
	cfg = cfg.withDefaults()
	h := &handler{
		node: node, Config: cfg,
		status: status.JSON(node), metrics: status.Metrics(node),
		loopWaiter: make(chan struct{}, 1), streams: make(places, cfg.MaxStreams), commands: make(places, cfg.MaxStreams),
		maps:        typedmaps.NewService(node),
		imports:     make(places, 1),
		largeBody:   make(chan struct{}, 1),
		lender:      lending.Lender{Stopped: node.Done()},
		lockWaiters: make(places, maxLockWaiters), lockRenewals: make(places, maxLockRenewals),
	}
	if cfg.ClusterState != nil {
		h.kv = kvv1.NewKVState(cfg.ClusterState)
		h.fields = typedstate.NewService(typedstate.StoreOf(cfg.ClusterState))
	}
	return h
}

// ServeHTTP answers a request.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if isFromOtherPage(r) {
		httpserver.WriteJSON(w, httpStatuses[CodeForeignOrigin], newError(CodeForeignOrigin, "a web page has made this request: use the hearsay command, or curl"))
		return
	}
	if err := h.serve(w, r); err != nil {
		failure := errorOf(err)
		if failure.Code == CodeEnded && h.node.Err() == nil { // libraries close before their node does
			failure = &Error{Code: CodeStopping, Message: "the node is stopping: " + failure.Message}
		}
		if failure.Code == CodeBusy {
			w.Header().Set("Connection", "close") // many refused clients must not displace the connections of others
		}
		h.write(w, httpStatuses[failure.Code], failure)
	}
}

func (h *handler) serve(w http.ResponseWriter, r *http.Request) error {
	e, err := h.findEndpoint(w, r)
	if err != nil {
		return err
	}
	query, err := url.ParseQuery(r.URL.RawQuery) // URL.Query drops what it cannot parse, and a missing filter selects all
	if err != nil {
		return newError(CodeBadRequest, "invalid parameters: %v: encode special characters, such as %%25 for %% and %%3B for ;", err)
	}
	for name, values := range query {
		if !slices.Contains(e.parameters, name) || len(values) > 1 && !slices.Contains(members.Keys, name) {
			return newError(CodeBadRequest, "the parameter %q is unknown or repeated", name)
		}
	}
	h.markFreshness(w)
	return e.serve(h, w, r)
}

// setWriteDeadline gives the client RequestTimeout to receive the answer. It
// ignores the error of a server without deadlines.
func (h *handler) setWriteDeadline(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(h.RequestTimeout))
}

func (h *handler) write(w http.ResponseWriter, code int, document any) {
	h.setWriteDeadline(w)
	h.markFreshness(w) // again, because the request may have waited
	httpserver.WriteJSON(w, code, document)
}

// runOnLoop is askLoop for a call without a result.
func (h *handler) runOnLoop(ctx context.Context, call func() error) (empty, error) {
	return askLoop(ctx, h, func() (empty, error) { return empty{}, call() })
}

// askLoop calls a function that waits for the node's loop, for RequestTimeout
// at most. After a timeout the loop may still complete the call.
func askLoop[T any](ctx context.Context, h *handler, call func() (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, h.RequestTimeout)
	defer cancel()
	timeout := func() (none T, _ error) {
		return none, newError(CodeTimeout, "the node's loop has not answered within %v; the change may still be made", h.RequestTimeout)
	}
	select {
	case h.loopWaiter <- struct{}{}:
	case <-ctx.Done():
		return timeout()
	}
	var result T
	done := make(chan error, 1) // buffered, because the call may end after the timeout
	go func() {
		defer func() { <-h.loopWaiter }()
		var err error
		result, err = call()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return timeout()
	}
}

func unknownMember(id string) error { return newError(CodeUnknownMember, "unknown member %q", id) }

// boolParameter returns a parameter of a request that is true or false. The default is false.
func boolParameter(r *http.Request, name string) (bool, error) {
	query := r.URL.Query()
	value := query.Get(name)
	if query.Has(name) && value != "true" && value != "false" {
		return false, newError(CodeBadRequest, "%s is %q: give true or false", name, value)
	}
	return value == "true", nil
}
