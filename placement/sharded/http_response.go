package sharded

import (
	"fmt"
	"iter"
	"maps"
	"net/http"
	"strconv"
	"strings"
)

// bufferedResponse is an http.ResponseWriter that keeps a handler's response in memory. The client must not see the
// response before the handler's write is replicated, and a forwarded response is signed as a whole.
type bufferedResponse struct {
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

func newResponse() *bufferedResponse { return &bufferedResponse{header: http.Header{}} }

// errorResponse returns a response of the service itself.
func errorResponse(status int, format string, args ...any) *bufferedResponse {
	a := newResponse()
	if status == http.StatusServiceUnavailable {
		a.header.Set("Retry-After", "1")
	}
	http.Error(a, fmt.Sprintf(format, args...), status)
	return a
}

// Header implements http.ResponseWriter.
func (a *bufferedResponse) Header() http.Header { return a.header }

// WriteHeader implements http.ResponseWriter.
func (a *bufferedResponse) WriteHeader(status int) {
	if a.status == 0 && status >= 200 {
		a.status = status
		a.written = a.header.Clone()
	}
}

// Write implements http.ResponseWriter.
func (a *bufferedResponse) Write(b []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	if len(a.body)+len(b) > MaxBytes {
		a.isTooBig = true
		return 0, fmt.Errorf("the response has more than %d bytes: return less data per request", MaxBytes)
	}
	a.body = append(a.body, b...)
	return len(b), nil
}

// complete does what an HTTP server does after a handler: it settles the status, Content-Type and Content-Length. So the
// client gets the same response whether or not the request was forwarded. method is the HTTP method of the request.
func (a *bufferedResponse) complete(method string) *bufferedResponse {
	if a.isTooBig {
		a = errorResponse(http.StatusInternalServerError, "the response has more than %d bytes", MaxBytes)
	}
	a.status = max(a.status, http.StatusOK)
	hasTrailers := a.endHeader()
	length := a.header.Get("Content-Length")
	removeHopHeaders(a.header)
	if a.status == http.StatusNoContent || a.status == http.StatusNotModified {
		a.body = nil
		return a
	}
	if _, hasType := a.header["Content-Type"]; !hasType && len(a.body) > 0 && a.header.Get("Content-Encoding") == "" {
		a.header.Set("Content-Type", http.DetectContentType(a.body))
	}
	lacksLength := length == "" && len(a.body) > 0
	if method != http.MethodHead || lacksLength {
		length = strconv.Itoa(len(a.body))
	}
	delete(a.header, "Content-Length")
	if length != "" && !hasTrailers { // trailers need chunked encoding, which has no length
		a.header.Set("Content-Length", length)
	}
	if method == http.MethodHead {
		a.body = nil
	}
	return a
}

// endHeader undoes the changes of the header after WriteHeader, except for trailers.
func (a *bufferedResponse) endHeader() (hasTrailers bool) {
	last := a.header
	if a.written != nil {
		a.header = a.written
		a.written = nil
	}
	for name := range namesIn(a.header["Trailer"]) {
		if values := last[name]; values != nil {
			last[http.TrailerPrefix+name] = values
			delete(a.header, name)
		}
	}
	for name, values := range last {
		if strings.HasPrefix(name, http.TrailerPrefix) {
			a.header[name] = values
			hasTrailers = true
		}
	}
	return hasTrailers
}

func (a *bufferedResponse) writeTo(w http.ResponseWriter) {
	isEncodedOutside := w.Header().Get("Content-Encoding") != ""
	maps.Copy(w.Header(), a.header)
	if isEncodedOutside { // a middleware changes the length
		w.Header().Del("Content-Length")
	}
	if _, hasType := w.Header()["Content-Type"]; !hasType && len(a.body) > 0 {
		w.Header()["Content-Type"] = nil // the handler wants none, so the server must not guess one
	}
	w.WriteHeader(max(a.status, http.StatusOK))
	if len(a.body) > 0 {
		_, _ = w.Write(a.body) // the client has perhaps gone
	}
}

// removeHopHeaders removes the headers that concern a single connection, and those of this package.
func removeHopHeaders(h http.Header) {
	for name := range namesIn(h["Connection"]) {
		delete(h, name)
	}
	for _, name := range []string{"Connection", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
		"Expect", forwardedHeader, proofHeader} {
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
