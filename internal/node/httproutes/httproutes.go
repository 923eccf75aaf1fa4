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
type Routes struct{ handler atomic.Pointer[http.Handler] }

// Of returns the routes of a process.
func Of(host nodeapi.Host) *Routes { return nodeapi.Register(host, &Routes{}) }

// Handler returns the argument of Set, or nil.
func (r *Routes) Handler() http.Handler {
	if handler := r.handler.Load(); handler != nil {
		return *handler
	}
	return nil
}

// Set keeps a handler, and returns the one that the program's server must call in its place, so that BytesRead works.
func (r *Routes) Set(handler http.Handler) http.Handler {
	r.handler.Store(&handler)
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if request.ContentLength < 0 && request.Body != nil {
			body := &countedBody{ReadCloser: request.Body}
			request = request.WithContext(context.WithValue(request.Context(), bodyKey{}, body))
			request.Body = body
			defer RemoveUploads(request)
		}
		handler.ServeHTTP(w, request)
	})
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
