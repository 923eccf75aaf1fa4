package keyhttp

import (
	"fmt"
	"iter"
	"maps"
	"net/http"
	"strconv"
	"strings"
)

// response is an http.ResponseWriter that keeps a handler's response in memory. The client must not see the
// response before the handler's write is replicated.
type response struct {
	// status is 0 until WriteHeader is called.
	status int
	// header also has the trailers, with http.TrailerPrefix.
	header http.Header
	// written is a snapshot of header at the time of WriteHeader. It is nil before that, and after complete.
	written http.Header
	// body has up to MaxBytes.
	body []byte
	// isTooBig is true if the handler has tried to write more.
	isTooBig bool
}

func newResponse() *response { return &response{header: http.Header{}} }

// errorResponse returns a response of the service itself.
func errorResponse(status int, format string, args ...any) *response {
	r := newResponse()
	if status == http.StatusServiceUnavailable {
		r.header.Set("Retry-After", "1")
	}
	http.Error(r, fmt.Sprintf(format, args...), status)
	return r
}

// Header implements http.ResponseWriter.
func (r *response) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r *response) WriteHeader(status int) {
	if r.status == 0 && status >= 200 {
		r.status = status
		r.written = r.header.Clone()
	}
}

// Write implements http.ResponseWriter.
func (r *response) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	if len(r.body)+len(b) > MaxBytes {
		r.isTooBig = true
		return 0, fmt.Errorf("the response has more than %d bytes: return less data per request", MaxBytes)
	}
	r.body = append(r.body, b...)
	return len(b), nil
}

// complete does what an HTTP server does after a handler: it settles the status, Content-Type and Content-Length. So the
// client gets the same response whether or not the request was forwarded. method is the HTTP method of the request.
func (r *response) complete(method string) *response {
	if r.isTooBig {
		r = errorResponse(http.StatusInternalServerError, "the response has more than %d bytes", MaxBytes)
	}
	r.status = max(r.status, http.StatusOK)
	hasTrailers := r.endHeader()
	length := r.header.Get("Content-Length")
	removeHopHeaders(r.header)
	if r.status == http.StatusNoContent || r.status == http.StatusNotModified {
		r.body = nil
		return r
	}
	if _, hasType := r.header["Content-Type"]; !hasType && len(r.body) > 0 && r.header.Get("Content-Encoding") == "" {
		r.header.Set("Content-Type", http.DetectContentType(r.body))
	}
	lacksLength := length == "" && len(r.body) > 0
	if method != http.MethodHead || lacksLength {
		length = strconv.Itoa(len(r.body))
	}
	delete(r.header, "Content-Length")
	if length != "" && !hasTrailers { // trailers need chunked encoding, which has no length
		r.header.Set("Content-Length", length)
	}
	if method == http.MethodHead {
		r.body = nil
	}
	return r
}

// endHeader undoes the changes of the header after WriteHeader, except for trailers.
func (r *response) endHeader() (hasTrailers bool) {
	last := r.header
	if r.written != nil {
		r.header = r.written
		r.written = nil
	}
	for name := range namesIn(r.header["Trailer"]) {
		if values := last[name]; values != nil {
			last[http.TrailerPrefix+name] = values
			delete(r.header, name)
		}
	}
	for name, values := range last {
		if strings.HasPrefix(name, http.TrailerPrefix) {
			r.header[name] = values
			hasTrailers = true
		}
	}
	return hasTrailers
}

func (r *response) writeTo(w http.ResponseWriter) {
	isEncodedOutside := w.Header().Get("Content-Encoding") != ""
	maps.Copy(w.Header(), r.header)
	if isEncodedOutside { // a middleware changes the length
		w.Header().Del("Content-Length")
	}
	if _, hasType := w.Header()["Content-Type"]; !hasType && len(r.body) > 0 {
		w.Header()["Content-Type"] = nil // the handler wants none, so the server must not guess one
	}
	w.WriteHeader(max(r.status, http.StatusOK))
	if len(r.body) > 0 {
		_, _ = w.Write(r.body) // the client has perhaps gone
	}
}

// removeHopHeaders removes the headers that concern a single connection.
func removeHopHeaders(h http.Header) {
	for name := range namesIn(h["Connection"]) {
		delete(h, name)
	}
	for _, name := range []string{"Connection", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade"} {
		delete(h, name)
	}
}

// namesIn returns the canonical header names in a comma-separated header, such as Connection or Trailer.
func namesIn(values []string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, value := range values {
			for name := range strings.SplitSeq(value, ",") {
				if !yield(http.CanonicalHeaderKey(strings.TrimSpace(name))) {
					return
				}
			}
		}
	}
}
