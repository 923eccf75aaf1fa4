package sharded

import (
	"bytes"
	"context"
	"errors"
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
		s.web.accept(w, r, func(q *request) *answer {
			q.handler, q.header = handler, w.Header()
			if q.from != fromMember {
				q.key = keyOf(q.withBody(r.Context()))
			}
			var err error
			switch q.from {
			case fromClient:
				if problem := s.route(r.Context(), &q.routed); problem != nil {
					return problem.answer()
				}
			case fromMember:
				err = s.serveFor(r.Context(), &q.routed, q.operationOf)
			case fromV1:
				ctx, cancel := s.node.WithTimeout(r.Context(), s.config.Timeout)
				defer cancel()
				err = s.serve(ctx, &q.routed)
			}
			q.problem = err
			return q.answer
		})
	})
}

// answer returns the answer for a client whose request has failed.
func (r *refusal) answer() *answer {
	if r.mayHaveChanged {
		return errorAnswer(http.StatusGatewayTimeout, "the change may or may not have been made: %v", r)
	}
	return errorAnswer(http.StatusServiceUnavailable, "no member has answered for the key, and nothing was done: try again (%v)", r)
}

// web is the end of a service's HTTP requests, from clients and to and from other members.
type web struct{ s *Service }

// origin is the kind of sender that a request has.
type origin int

const (
	fromClient origin = iota
	fromMember
	fromV1
)

// request is an HTTP request with its body.
type request struct {
	s *Service
	routed
	content
	// http is the request as the client has sent it.
	http    *http.Request
	handler http.Handler
	// header has what middleware has put into the answer before the handler runs. It may be nil.
	header http.Header
	from   origin
	// operationOf is what another member has said about it.
	operationOf *shardedv1.Operation
	// The results of the last attempt. served is for Service.All.
	answer  *answer
	problem error
	served  shardSet
}

func isRead(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

func (h *web) newRequest(r *http.Request, body content, from origin) *request {
	q := &request{s: h.s, http: r, content: body, from: from}
	switch {
	case isRead(r.Method):
		q.isRepeatable = true
	case r.Method == http.MethodPut || r.Method == http.MethodDelete:
		q.isChange, q.isRepeatable, q.isIdempotent, q.isDeletion = true, true, true, r.Method == http.MethodDelete
	default:
		q.isChange = true
	}
	q.run = func(uint64) bool {
		q.runHandler(q.ctx)
		return q.isIdempotent && q.answer.status < http.StatusMultipleChoices
	}
	q.forward = func(ctx context.Context, to *member, op *shardedv1.Operation) error {
		return h.s.peer(to).forward(ctx, op, q)
	}
	return q
}

// runHandler sets the answer of a request. A panic becomes one, too: another member would take a closed connection for a
// crash, and repeat the request.
func (q *request) runHandler(ctx context.Context) {
	if !q.s.runtime.Simulated() { // there a panic ends the run
		defer func() {
			if cause := recover(); cause != nil {
				if cause != http.ErrAbortHandler {
					q.s.log.Error("the handler of a request has panicked", "path", q.http.URL.Path, "panic", cause, "stack", string(debug.Stack()))
				}
				q.answer = errorAnswer(http.StatusInternalServerError, "the handler has panicked: see the log of %s", q.s.node.ID()).complete(q.http.Method)
			}
		}()
	}
	a := newAnswer()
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
	if consumed != nil && consumed.isMissed.Load() {
		a = errorAnswer(http.StatusInternalServerError, "%v", errConsumed)
	}
	q.answer = a.complete(q.http.Method)
}

// withBody returns the request of the client with a body that has not been read.
func (q *request) withBody(ctx context.Context) *http.Request {
	r := q.http.WithContext(ctx)
	r.ContentLength, r.TransferEncoding = int64(len(q.body)), nil
	r.Body = http.NoBody
	if len(q.body) > 0 {
		r.Body = io.NopCloser(bytes.NewReader(q.body))
	}
	return r
}

// accept reads a request of a client or another member, and writes the answer of a function in the form that the sender
// expects. For another member, request.problem takes the place of the answer.
func (h *web) accept(w http.ResponseWriter, r *http.Request, serve func(*request) *answer) {
	s := h.s
	switch {
	case r.Header[proofHeader] != nil:
		h.acceptProven(w, r, s.config.MaxBody, &s.memberBodies, serve)
	case r.Header[resultHeader] != nil:
		s.version1.acceptUnproven(w, r, serve)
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

// smallBody is the size up to which a body needs no room in a gate.
const smallBody = 64 << 10

// readBody reads the body of a request. A large one waits for room in a gate, which may be nil. Unless there is a problem, the
// caller calls free when it no longer needs the body.
func (h *web) readBody(r *http.Request, limit int, room *gate) (body []byte, free func(), problem *answer) {
	tooLarge := func() *answer {
		return errorAnswer(http.StatusRequestEntityTooLarge, "the request has more than %d bytes: send less data per request", limit)
	}
	free = func() {}
	if r.ContentLength > int64(limit) {
		return nil, nil, tooLarge()
	}
	if r.Body == nil || r.Body == http.NoBody {
		return nil, free, nil
	}
	size := limit
	if r.ContentLength > 0 {
		size = int(r.ContentLength)
	}
	body, err := readUpTo(r.Body, nil, min(size, smallBody))
	if err == nil && len(body) > smallBody {
		if room != nil {
			ctx, cancel := h.s.node.WithTimeout(r.Context(), h.s.config.Timeout)
			defer cancel()
			if h.s.enter(ctx, room, size) != nil {
				return nil, nil, errorAnswer(http.StatusServiceUnavailable, "too many large requests are running, and nothing was done: try again")
			}
			free = func() { room.leave(size) }
		}
		body, err = readUpTo(r.Body, body, size)
	}
	if _, isLimited := errors.AsType[*http.MaxBytesError](err); isLimited || len(body) > size {
		problem = tooLarge()
	} else if err != nil {
		problem = errorAnswer(http.StatusBadRequest, "cannot read the request body: %v", err)
	}
	if problem != nil {
		free()
		return nil, nil, problem
	}
	return body, free, nil
}

// readUpTo appends to a slice until the end of a reader, or until it has one byte more than a limit. It allocates only in
// proportion to what arrives.
func readUpTo(r io.Reader, b []byte, limit int) ([]byte, error) {
	for len(b) <= limit {
		if len(b) == cap(b) {
			b = append(make([]byte, 0, min(max(8*len(b), 4<<10), limit+1)), b...)
		}
		n, err := r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if err == io.EOF {
			break
		} else if err != nil {
			return b, err
		}
	}
	return b, nil
}
