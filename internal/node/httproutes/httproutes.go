// Package httproutes keeps a program's HTTP handler, with all its middleware, for the sharded services that get requests from other
// members. Package app hands it over for the whole process, and sharded.Service.Routes for one service.
package httproutes

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// Routes has a program's handler. The zero value has none yet. It is safe for concurrent use.
type Routes struct{ last atomic.Pointer[entry] }

// Of returns the routes of a process.
func Of(host nodeapi.Host) *Routes { return nodeapi.Register(host, &Routes{}) }

// Handler returns the last result of Set, or nil.
func (r *Routes) Handler() http.Handler {
	if e := r.last.Load(); e != nil {
		return e
	}
	return nil
}

// Set keeps a handler, and returns the one that the program's server must call in its place, so that BytesRead works.
func (r *Routes) Set(handler http.Handler) http.Handler { return r.SetWrapped(handler, handler) }

// SetWrapped is Set for a wrapper around the program's handler. The wrapper must not change requests.
func (r *Routes) SetWrapped(handler, wrapper http.Handler) http.Handler {
	inner, _ := handler.(*entry)
	e := &entry{handler: wrapper, inner: inner}
	r.last.Store(e)
	return e
}

// IsServedBy reports whether a handler is the last result of Set, with nothing around it but the Set of other routes.
func (r *Routes) IsServedBy(handler http.Handler) bool {
	for e, _ := handler.(*entry); e != nil; e = e.inner {
		if e == r.last.Load() {
			return true
		}
	}
	return false
}

// entry is a result of Set.
type entry struct {
	handler http.Handler
	// inner is the program's handler if that is a result of Set too, as with two services. Otherwise it is nil.
	inner *entry
}

// ServeHTTP implements http.Handler.
func (e *entry) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if request.ContentLength < 0 && request.Body != nil {
		body := &countedBody{ReadCloser: request.Body}
		request = request.WithContext(context.WithValue(request.Context(), bodyKey{}, body))
		request.Body = body
		defer RemoveUploads(request)
	}
	e.handler.ServeHTTP(w, request)
}

// RemoveUploads removes the temporary files of a parsed form. A server does that only for the request that it has made itself.
func RemoveUploads(r *http.Request) {
	if r.MultipartForm != nil {
		_ = r.MultipartForm.RemoveAll() // a server ignores the error too
	}
}

// BytesRead returns how much has been read so far of what the client has sent as the body of a request. That is known only for
// a body without a length, of which the rest would otherwise look like the whole.
func BytesRead(r *http.Request) (count int64, isKnown bool) {
	body, ok := r.Context().Value(bodyKey{}).(*countedBody)
	if !ok || r.ContentLength >= 0 {
		return 0, false
	}
	return body.count.Load(), true
}

// bodyKey is the context key of a countedBody. Middleware may replace Request.Body.
type bodyKey struct{}

type countedBody struct {
	io.ReadCloser
	count atomic.Int64
}

// Read implements io.Reader.
func (b *countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.count.Add(int64(n))
	return n, err
}
