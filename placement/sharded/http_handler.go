package sharded

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"runtime/debug"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// Handler returns a handler that runs the given one on the leaseholder of the request's key. Register it at the same
// path on every member. keyOf extracts the key:
//
//	mux.Handle("/keys/{key}", service.Handler(func(r *http.Request) string { return r.PathValue("key") }, handler))
//
// GET, HEAD and OPTIONS must only read. Other methods may write, and get their response once all replicas have the
// write. During a handover or failover, requests wait for up to Config.Timeout. If the leaseholder fails
// mid-request, idempotent methods are retried; others, such as POST, are not.
//
// The handler sees the client's request, including RemoteAddr, Host and TLS certificates, but not its context
// values. Outer middleware runs again on the leaseholder, where it sees the forwarding member as the client. It may
// parse a form, as FormValue does, but must restore the body if it reads it in any other way.
//
// Responses are buffered, so the handler cannot flush or hijack the connection. It must not wait for another request
// to the same service, whose key may be in the same shard.
//
// Handler itself can respond with:
//
//   - 411 Length Required: the body has no length, and middleware may have consumed it. The request had no effect.
//   - 413 Content Too Large: the body exceeds Config.MaxBody.
//   - 500 Internal Server Error: middleware consumed the body, the handler panicked, or its response exceeds
//     MaxBytes. Any writes are kept.
//   - 503 Service Unavailable: no member served the key. The request had no effect.
//   - 504 Gateway Timeout: a member received the request, but did not respond or lost its lease. The write may or
//     may not take effect.
func (s *Service) Handler(keyOf func(*http.Request) string, handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.web.accept(w, r, func(q *request) *bufferedResponse {
			q.handler = handler
			q.header = w.Header()
			if q.from != fromMember {
				q.key = keyOf(q.withBody(r.Context()))
			}
			var err error
			switch q.from {
			case fromClient:
				if problem := s.route(r.Context(), &q.routedRequest); problem != nil {
					return problem.response()
				}
			case fromMember:
				err = s.serveFor(r.Context(), &q.routedRequest, q.forwardedOperation)
			}
			q.problem = err
			return q.response
		})
	})
}

// response returns the response for a client whose request has failed.
func (r *refusal) response() *bufferedResponse {
	if r.mayHaveChanged {
		return errorResponse(http.StatusGatewayTimeout, "the change may or may not have been made: %v", r)
	}
	return errorResponse(http.StatusServiceUnavailable, "no member has answered for the key, and nothing was done: try again (%v)", r)
}

// httpTransport has the methods with which a service receives HTTP requests, from clients and members, and sends them to other members.
type httpTransport struct{ s *Service }

// origin is the kind of sender that a request has.
type origin int

const (
	// fromClient is a request from outside, which this member routes to the leaseholder.
	fromClient origin = iota
	// fromMember is a request that another member has forwarded with a proof (http_proof.go).
	fromMember
)

// request is an HTTP request whose body is in memory, so that it can be forwarded and retried.
type request struct {
	s *Service
	// routedRequest has the key, and how to run or forward the request.
	routedRequest
	requestBody
	// http is the request as the client has sent it.
	http    *http.Request
	handler http.Handler
	// header has the response headers that middleware has set before the handler runs. It may be nil.
	header http.Header
	from   origin
	// forwardedOperation has the key, ID and timeout that the forwarding member has sent. It is nil unless from is fromMember.
	forwardedOperation *shardedv1.Operation
	// response is the response of the last attempt.
	response *bufferedResponse
	// problem is why a request between members has no response, or nil.
	problem error
	// served has, for Service.All, the shards that the responding member served while the handler ran.
	served shardSet
}

func isRead(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

// newRequest derives from the HTTP method whether a request writes, and whether it may be retried.
func (h *httpTransport) newRequest(r *http.Request, body requestBody, from origin) *request {
	q := &request{s: h.s, http: r, requestBody: body, from: from}
	switch {
	case isRead(r.Method):
		q.isRetryable = true
	case r.Method == http.MethodPut || r.Method == http.MethodDelete:
		q.isWrite = true
		q.isRetryable = true
		q.isIdempotent = true
		q.isDeletion = r.Method == http.MethodDelete
	default:
		q.isWrite = true
	}
	q.run = func(uint64) (replaces bool) {
		q.runHandler(q.ctx)
		q.hasHandlerError = q.response.status >= http.StatusBadRequest
		return q.isIdempotent && q.response.status < http.StatusMultipleChoices
	}
	q.forward = func(ctx context.Context, to *member, op *shardedv1.Operation) error {
		return h.s.peer(to).forward(ctx, op, q)
	}
	return q
}

// runHandler runs the application's handler, and keeps its response. A panic becomes a response too, because the forwarding
// member would take a closed connection for a crash, and retry.
func (q *request) runHandler(ctx context.Context) {
	if !q.s.runtime.Simulated() { // a panic should end a simulation
		defer func() {
			if cause := recover(); cause != nil {
				q.hasPanicked = true
				if cause != http.ErrAbortHandler {
					q.s.log.Error("the handler of a request has panicked",
						"path", q.http.URL.Path, "panic", cause, "stack", string(debug.Stack()))
				}
				q.response = errorResponse(http.StatusInternalServerError, "the handler has panicked: see the log of %s",
					q.s.node.ID()).complete(q.http.Method)
			}
		}()
	}
	a := newResponse()
	if len(q.header) > 0 {
		a.header = q.header.Clone()
	}
	r := q.withBody(ctx)
	var consumed *consumedBody
	if q.isParsedForm {
		consumed = &consumedBody{}
		r.Body = consumed
	}
	q.handler.ServeHTTP(a, r)
	if consumed != nil && consumed.wasRead.Load() {
		a = errorResponse(http.StatusInternalServerError, "%v", errConsumed)
	}
	q.response = a.complete(q.http.Method)
}

// withBody returns the request of the client with a body that has not been read.
func (q *request) withBody(ctx context.Context) *http.Request {
	r := q.http.WithContext(ctx)
	r.ContentLength = int64(len(q.body))
	r.TransferEncoding = nil
	r.Body = http.NoBody
	if len(q.body) > 0 {
		r.Body = io.NopCloser(bytes.NewReader(q.body))
	}
	return r
}

// accept reads a request of a client or another member, calls serve, and writes its result in the form that the sender
// expects. Another member gets request.problem instead, if serve has set that.
func (h *httpTransport) accept(w http.ResponseWriter, r *http.Request, serve func(*request) *bufferedResponse) {
	s := h.s
	switch {
	case r.Header[proofHeader] != nil:
		h.acceptAuthenticated(w, r, s.config.MaxBody, &s.memberBodies, serve)
	case r.Header[forwardedHeader] != nil:
		http.Error(w, "the header "+forwardedHeader+" is for the members of the cluster: remove it", http.StatusMisdirectedRequest)
	default:
		body, free, problem := h.readContent(r, s.config.MaxBody, &s.clientBodies)
		if problem != nil {
			problem.writeTo(w)
			return
		}
		defer free()
		serve(h.newRequest(r, body, fromClient)).writeTo(w)
	}
}
