package keyhttp

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/internal/node/httproutes"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/transfer"
)

// This file passes a request of another member through the program's routes. Receive is at their outer end, and serveMember at the
// inner one. Middleware in between may replace the context, the body and the ResponseWriter, so a ticket in a header joins the two.

// ticketHeader has a random text that is valid once, and never leaves the process. Release 0.6 sets the same header on the requests
// that it forwards to a member's HTTP server, which are therefore refused.
const ticketHeader = "Hearsay-Sharded"

// Errors of Receive, beside ErrNoRoutes.
var (
	// ErrMisrouted means that the routes have returned without a response of the wrapped handler. They may have done anything.
	ErrMisrouted = errors.New("all members need this route, and no middleware may intercept it")
	// ErrRejected is like ErrMisrouted, but the status says that another attempt would fare no better.
	ErrRejected = errors.New("middleware runs again on that member, and must accept the request as its first run has left it: " +
		"do not remove or change a header that it checks, such as Authorization")
)

// Execute gives a forwarded request its response, or returns why it has none. ctx has the values that middleware has added.
type Execute func(ctx context.Context, q *Request) error

// arrival is a forwarded request on its way through the routes.
type arrival struct {
	scope Scope
	requestBody
	// acceptEncoding is the client's header. Middleware does not see it, or it would compress a response that nobody reads.
	acceptEncoding []string
	execute        Execute
	// outcome is nil until execute has returned. Middleware such as http.TimeoutHandler need not wait for that.
	outcome atomic.Pointer[outcome]
}

type outcome struct {
	// response is nil if err is set.
	response *response
	err      error
}

// Receive serves the result of Request.Encode on another member, and returns the encoded response. It calls execute at most
// once, from inside the routes, and passes its error on.
func (a *Adapter) Receive(ctx context.Context, scope Scope, request transfer.Message, execute Execute) (transfer.Message, error) {
	routes, _ := a.routes()
	if routes == nil {
		return transfer.Message{}, fmt.Errorf("%s: %w", a.node.ID(), ErrNoRoutes)
	}
	r, body, err := decodeRequest(request)
	if err != nil {
		return transfer.Message{}, err
	}
	r = r.WithContext(ctx)
	defer httproutes.RemoveUploads(r)
	ticket := rand.Text()
	forwarded := &arrival{scope: scope, requestBody: body, acceptEncoding: r.Header["Accept-Encoding"], execute: execute}
	r.Header.Set(ticketHeader, ticket)
	r.Header.Set("Accept-Encoding", "identity")
	a.arrivals.Store(ticket, forwarded)
	defer a.arrivals.Delete(ticket)

	outer := headRecorder{newResponse()}
	routes.ServeHTTP(outer, r)
	result := forwarded.outcome.Load()
	switch {
	case result == nil:
		return transfer.Message{}, fmt.Errorf("something other than the service of %s has answered, with %d: %w",
			a.node.ID(), max(outer.status, http.StatusOK), causeOf(outer.status))
	case result.err != nil:
		return transfer.Message{}, result.err
	}
	return outer.around(result.response).encode(), nil
}

// causeOf returns the error for a status that is not from the wrapped handler.
func causeOf(status int) error {
	switch status {
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusMisdirectedRequest: // a rollout may bring the route
		return ErrMisrouted
	case http.StatusRequestTimeout, http.StatusTooManyRequests: // a load may pass
		return ErrMisrouted
	}
	if status >= http.StatusMultipleChoices && status < http.StatusInternalServerError {
		return ErrRejected
	}
	return ErrMisrouted
}

// serveMember runs a request with a ticket, and returns the response that the middleware of this member sees.
func (a *Adapter) serveMember(scope Scope, q *Request) *response {
	found, _ := a.arrivals.LoadAndDelete(q.http.Header.Get(ticketHeader))
	forwarded, ok := found.(*arrival)
	if !ok || forwarded.scope != scope {
		return errorResponse(http.StatusMisdirectedRequest, "the header %s is for the members of the cluster: remove it", ticketHeader)
	}
	forwarded.restore(q)
	if len(q.body) > a.config.MaxBody {
		q.response = tooLarge(int64(a.config.MaxBody)).complete(q.http.Method)
	} else if err := forwarded.execute(q.http.Context(), q); err != nil {
		forwarded.outcome.Store(&outcome{err: err})
		return errorResponse(http.StatusMisdirectedRequest, "%v", err)
	}
	forwarded.outcome.Store(&outcome{response: q.response})
	return q.response
}

// restore gives a request the body and the headers that its client has sent.
func (f *arrival) restore(q *Request) {
	r := *q.http
	r.Header = maps.Clone(r.Header)
	delete(r.Header, ticketHeader)
	delete(r.Header, "Accept-Encoding")
	if f.acceptEncoding != nil {
		r.Header["Accept-Encoding"] = f.acceptEncoding
	}
	q.http = &r
	q.body = f.body
	// If the middleware here has not parsed the form too, the handler must be able to.
	q.isParsedForm = f.isParsedForm && r.PostForm != nil
}

// headRecorder is the http.ResponseWriter at the outer end of the routes. It drops the body, because the client's member passes the
// handler's own body through its middleware.
type headRecorder struct{ *response }

// Write implements http.ResponseWriter.
func (h headRecorder) Write(b []byte) (int, error) {
	h.WriteHeader(http.StatusOK)
	return len(b), nil
}

// Flush implements http.Flusher, which some middleware takes for granted.
func (h headRecorder) Flush() { h.WriteHeader(http.StatusOK) }

// around returns the handler's response with the headers that middleware has added on its way out, such as the cookie of a session.
func (h headRecorder) around(inner *response) *response {
	if h.status != inner.status { // the headers are those of another response
		return inner
	}
	h.endHeader()
	removeHopHeaders(h.header)
	for _, name := range []string{"Content-Encoding", "Content-Length", "Content-Type"} { // they describe the body
		delete(h.header, name)
		if values, ok := inner.header[name]; ok {
			h.header[name] = values
		}
	}
	return &response{status: inner.status, header: h.header, body: inner.body}
}
