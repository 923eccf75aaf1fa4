package admin

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/status"
)

// handler serves one node.
type handler struct {
	node *hearsay.Node
	Config
	status, metrics http.Handler
	// kv is nil without Config.ClusterState.
	kv *kvv1.KVState

	// loopWaiter has capacity 1 and contains a token while a goroutine waits for
	// the node's loop. If the loop hangs, one goroutine hangs with it, not one for
	// each request.
	loopWaiter chan struct{}
	// streams contains a token for each request that counts for MaxStreams.
	streams chan struct{}
}

// Handler returns the admin API of a node. The package documentation lists the
// endpoints. The handler has no authentication: Serve restricts it to this
// host, and a program that serves it in another way must restrict access
// itself. All paths begin with /v1/. Use http.StripPrefix to serve them under
// another path.
func Handler(node *hearsay.Node, cfg Config) http.Handler {
	cfg = cfg.withDefaults()
	h := &handler{
		node: node, Config: cfg,
		status: status.JSON(node), metrics: status.Metrics(node),
		loopWaiter: make(chan struct{}, 1), streams: make(chan struct{}, cfg.MaxStreams),
	}
	if cfg.ClusterState != nil {
		h.kv = kvv1.NewKVState(cfg.ClusterState)
	}
	return h
}

// endpoint is one method of one path.
type endpoint struct {
	// parameters are the names of the accepted query parameters.
	parameters []string
	serve      func(h *handler, w http.ResponseWriter, r *http.Request) error
}

// endpoints contains all endpoints by path and method. HEAD is served as GET.
var endpoints = map[string]map[string]endpoint{
	"/v1/status":      {http.MethodGet: {[]string{"member"}, (*handler).serveStatus}},
	"/v1/members":     {http.MethodGet: get((*handler).members)},
	"/v1/metrics":     {http.MethodGet: {nil, (*handler).serveMetrics}},
	"/v1/events":      {http.MethodGet: {nil, (*handler).serveEvents}},
	"/v1/metadata":    {http.MethodGet: get((*handler).metadata, "member"), http.MethodPost: post("metadata", (*handler).setMetadata)},
	"/v1/state":       {http.MethodGet: get((*handler).state, "member")},
	"/v1/placements":  {http.MethodGet: get((*handler).placements)},
	"/v1/open-calls":  {http.MethodGet: get((*handler).openCalls)},
	"/v1/round-trips": {http.MethodGet: get((*handler).roundTrips)},
	"/v1/kv":          {http.MethodGet: {[]string{"key", "prefix"}, (*handler).serveKV}, http.MethodPost: postUpTo(MaxKVBodyBytes, "", (*handler).writeKV)},
	"/v1/kv/changes":  {http.MethodGet: kvLines((*handler).writeChanges, "prefix")},
	"/v1/kv/export":   {http.MethodGet: kvLines((*handler).writeExport)},
	"/v1/call":        {http.MethodPost: postUpTo(MaxCallBodyBytes, "", (*handler).call)},
	"/v1/methods":     {http.MethodPost: postUpTo(MaxCallBodyBytes, "", (*handler).methods)},
	"/v1/health":      {http.MethodPost: post("health", (*handler).setHealth)},
	"/v1/forget":      {http.MethodPost: post("forget", (*handler).forget)},
	"/v1/quarantine":  {http.MethodPost: post("quarantine", (*handler).quarantine)},
	"/v1/release":     {http.MethodPost: post("release", (*handler).release)},
	"/v1/converge":    {http.MethodPost: post("", (*handler).converge)},
	"/v1/diagnose":    {http.MethodPost: post("", (*handler).diagnose)},
	"/v1/log-level":   {http.MethodPost: post("log-level", (*handler).setLogLevel)},
	"/v1/join":        {http.MethodPost: post("join", (*handler).join)},
	"/v1/leave":       {http.MethodPost: post("leave", (*handler).leave)},
}

// ServeHTTP answers a request.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if isFromOtherPage(r) {
		write(w, httpStatuses[CodeForeignOrigin], newError(CodeForeignOrigin, "a web page has made this request: use the hearsay command, or curl"))
		return
	}
	if err := h.serve(w, r); err != nil {
		failure := errorOf(err)
		h.write(w, httpStatuses[failure.Code], failure)
	}
}

func (h *handler) serve(w http.ResponseWriter, r *http.Request) error {
	methods, known := endpoints[r.URL.Path]
	if !known {
		return newError(CodeNotFound, "unknown endpoint %q: use one of %s", r.URL.Path, strings.Join(slices.Sorted(maps.Keys(endpoints)), ", "))
	}
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	e, known := methods[method]
	if !known {
		allowed := slices.Sorted(maps.Keys(methods))
		w.Header().Set("Allow", strings.Join(allowed, ", "))
		return newError(CodeMethod, "%s does not support %s: use %s", r.URL.Path, r.Method, strings.Join(allowed, " or "))
	}
	query, err := url.ParseQuery(r.URL.RawQuery) // URL.Query drops what it cannot parse, and a missing filter selects all
	if err != nil {
		return newError(CodeBadRequest, "invalid parameters: %v: encode special characters, such as %%25 for %% and %%3B for ;", err)
	}
	for name, values := range query {
		if !slices.Contains(e.parameters, name) || len(values) > 1 {
			return newError(CodeBadRequest, "the parameter %q is unknown or repeated", name)
		}
	}
	return e.serve(h, w, r)
}

// setWriteDeadline gives the client RequestTimeout to receive the answer. It
// ignores the error of a server without deadlines.
func (h *handler) setWriteDeadline(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(h.RequestTimeout))
}

func (h *handler) write(w http.ResponseWriter, code int, document any) {
	h.setWriteDeadline(w)
	write(w, code, document)
}

// write sends a JSON document. It ignores errors: the client has disconnected.
func write(w http.ResponseWriter, code int, document any) {
	body, err := json.MarshalIndent(document, "", "  ")
	if err != nil {
		panic("BUG: the answer cannot be encoded: " + err.Error())
	}
	body = append(body, '\n')
	header := w.Header()
	header.Set("Content-Type", "application/json")
	header.Set("Content-Length", strconv.Itoa(len(body)))
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(code)
	_, _ = w.Write(body)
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

// acquireStream counts a request for MaxStreams until release is called.
func (h *handler) acquireStream() (release func(), err error) {
	select {
	case h.streams <- struct{}{}:
		return func() { <-h.streams }, nil
	default:
		return nil, newError(CodeBusy, "%d requests already wait or read events: try again later", cap(h.streams))
	}
}

func unknownMember(id string) error { return newError(CodeUnknownMember, "unknown member %q", id) }
