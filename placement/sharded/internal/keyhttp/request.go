package keyhttp

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"runtime/debug"

	"github.com/hearsay-gossip/hearsay/internal/node/httproutes"
)

// Request is an HTTP request whose body is in memory, so that it can be forwarded and retried. It gets its response from Run,
// DecodeResponse or a Join.
type Request struct {
	adapter *Adapter
	requestBody
	// http is the request as the client has sent it, after the middleware of this member.
	http    *http.Request
	handler http.Handler
	// header has the response headers that middleware has set before the handler runs. It may be nil.
	header http.Header
	// response is that of the last attempt.
	response *response
}

// Effect is what a request may do to its key.
type Effect int

const (
	// Reads changes nothing.
	Reads Effect = iota
	// Modifies may depend on the value, and so must take effect only once.
	Modifies
	// Replaces sets the whole value.
	Replaces
	// Deletes removes the value.
	Deletes
)

// Effect follows from the method of the request.
func (q *Request) Effect() Effect {
	switch q.http.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
		return Reads
	case http.MethodPut:
		return Replaces
	case http.MethodDelete:
		return Deletes
	}
	return Modifies
}

// Result is how a handler has ended.
type Result int

const (
	// Succeeded is a status below 300.
	Succeeded Result = iota
	// Redirected is a status from 300 to 399.
	Redirected
	// Failed is any higher status.
	Failed
	// Panicked has the status 500.
	Panicked
)

// Run runs the program's handler, and keeps its response. A panic becomes a response too, because the forwarding member would
// otherwise retry the request.
func (q *Request) Run(ctx context.Context) (result Result) {
	if a := q.adapter; !a.isSimulated { // a panic should end a simulation
		defer func() {
			cause := recover()
			if cause == nil {
				return
			}
			if cause != http.ErrAbortHandler {
				a.config.Log.Error("the handler of a request has panicked",
					"path", q.http.URL.Path, "panic", cause, "stack", string(debug.Stack()))
			}
			q.response = errorResponse(http.StatusInternalServerError, "the handler has panicked: see the log of %s",
				a.node.ID()).complete(q.http.Method)
			result = Panicked
		}()
	}
	q.response = q.callHandler(ctx).complete(q.http.Method)
	switch status := q.response.status; {
	case status < http.StatusMultipleChoices:
		return Succeeded
	case status < http.StatusBadRequest:
		return Redirected
	}
	return Failed
}

func (q *Request) callHandler(ctx context.Context) *response {
	w := newResponse()
	if len(q.header) > 0 {
		w.header = q.header.Clone()
	}
	r := q.withBody(ctx)
	defer q.removeOwnUploads(r)
	var consumed *consumedBody
	if q.isParsedForm {
		consumed = &consumedBody{}
		r.Body = consumed
	}
	q.handler.ServeHTTP(w, r)
	if consumed != nil && consumed.wasRead.Load() {
		return errorResponse(http.StatusInternalServerError, "%v", errConsumed)
	}
	return w
}

// key calls the program's function for the key, which may read the body.
func (q *Request) key(keyOf func(*http.Request) string) string {
	r := q.withBody(q.http.Context())
	defer q.removeOwnUploads(r)
	return keyOf(r)
}

// withBody returns the request of the client with a body that has not been read.
func (q *Request) withBody(ctx context.Context) *http.Request {
	r := q.http.WithContext(ctx)
	setBody(r, q.body)
	return r
}

// removeOwnUploads cleans up after a result of withBody. A form that middleware has parsed must stay for the next attempt.
func (q *Request) removeOwnUploads(r *http.Request) {
	if r.MultipartForm != q.http.MultipartForm {
		httproutes.RemoveUploads(r)
	}
}

func setBody(r *http.Request, body []byte) {
	r.ContentLength = int64(len(body))
	r.TransferEncoding = nil
	r.Body = http.NoBody
	if len(body) > 0 {
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
}
