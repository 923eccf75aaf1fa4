package sharded

import "net/http"

// This file has the HTTP interface of a service. Package keyhttp implements it, on the calls of http_calls.go and http_all.go.

// Handler returns a handler that runs the given one on the leaseholder of the request's key. Register it at the same
// path on every member. Outside package app, also call [Service.Routes]. keyOf extracts the key:
//
//	mux.Handle("/keys/{key}", service.Handler(func(r *http.Request) string { return r.PathValue("key") }, handler))
//
// GET, HEAD and OPTIONS must only read. Other methods may write, and get their response once all replicas have the
// write. During a handover or failover, requests wait for up to Config.Timeout. A write takes effect at most once. If the
// leaseholder fails before replicating it, the handler runs again on the next leaseholder.
//
// The request travels as a call, so the node's transport encrypts it. The handler sees the client's request, including
// RemoteAddr, Host and TLS certificates, but not its context values. Outer middleware runs again on the leaseholder, with
// the headers that its first run has left. It may parse a form, as FormValue does, but must restore the body if it reads it in any
// other way. If the second run rejects the request, a read gets 503 and a write 504. Its response headers replace those of the
// same name from the first run.
//
// The handler's context ends after Config.Timeout, or when the client has gone. If the handler returns after that, or panics,
// its response is dropped, and its key is put back as it was.
//
// Responses are buffered, so the handler cannot flush or hijack the connection. It must not wait for another request
// to the same service, whose key may be in the same shard.
//
// Handler itself can respond with:
//
//   - 411 Length Required: the body has no length, and middleware may have consumed it. The request had no effect.
//   - 413 Content Too Large: the body exceeds Config.MaxBody.
//   - 500 Internal Server Error: the server's handler is not the result of Routes, middleware consumed the body, or the handler
//     panicked. Also if the response exceeds MaxBytes, but the writes are then kept.
//   - 503 Service Unavailable: no member served the key in time. The request had no effect.
//   - 504 Gateway Timeout: a member received the write, but did not finish it in time or lost its lease. It may or
//     may not take effect.
func (s *Service) Handler(keyOf func(*http.Request) string, handler http.Handler) http.Handler {
	return s.web.Handler(keyOf, handler)
}

// All returns a handler that runs the given one on every member that has or may get shards, and concatenates the
// responses in node ID order. Use it for listings. A Store also has replicas, so each member must report only the keys that it holds:
//
//	mux.Handle("GET /keys", service.All(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
//		for _, key := range store.keys() {
//			if service.Shards().Holds([]byte(key)) {
//				fmt.Fprintln(w, key)
//			}
//		}
//	})))
//
// The result is accepted only if exactly one member served each shard while the handlers ran. Otherwise the request
// is retried as in Handler, and eventually fails with 503 or 504. If a handler responds with status 300 or above,
// only that response is returned.
//
// The handler runs concurrently with requests for single keys. It must not write, and may see unconfirmed writes.
// Range, conditional and encoding headers are removed; to compress the response, wrap the result of All.
func (s *Service) All(handler http.Handler) http.Handler { return s.web.All(handler) }

// Routes gives the service the program's whole handler, with its middleware, and returns the handler for the program's server:
//
//	server := &http.Server{Handler: service.Routes(auth(mux))}
//
// The requests that other members forward pass through it, to reach the results of Handler and All. They do not use the server, and
// would miss middleware around the result. So Handler and All refuse the requests of a server with any other handler. Only the Routes of
// another service may be around it. A later call replaces the handler, so several servers must share one result.
//
// After Handler or All, the node does not become ready until this call. Package app makes it for the handler that a start function returns.
func (s *Service) Routes(handler http.Handler) http.Handler { return s.web.Routes(handler) }
