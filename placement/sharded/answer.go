package sharded

import (
	"fmt"
	"iter"
	"maps"
	"net/http"
	"strconv"
	"strings"
)

// answer is an HTTP answer that is in memory until it is certain.
type answer struct {
	status int
	// header also has the trailers, with http.TrailerPrefix.
	header http.Header
	// written is the header at the time of WriteHeader, or nil.
	written  http.Header
	body     []byte
	isTooBig bool
}

func newAnswer() *answer { return &answer{header: http.Header{}} }

// errorAnswer returns an answer of the service itself.
func errorAnswer(status int, format string, args ...any) *answer {
	a := newAnswer()
	if status == http.StatusServiceUnavailable {
		a.header.Set("Retry-After", "1")
	}
	http.Error(a, fmt.Sprintf(format, args...), status)
	return a
}

// Header implements http.ResponseWriter.
func (a *answer) Header() http.Header { return a.header }

// WriteHeader implements http.ResponseWriter.
func (a *answer) WriteHeader(status int) {
	if a.status == 0 && status >= 200 {
		a.status, a.written = status, a.header.Clone()
	}
}

// Write implements http.ResponseWriter.
func (a *answer) Write(b []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	if len(a.body)+len(b) > MaxBytes {
		a.isTooBig = true
		return 0, fmt.Errorf("the response has more than %d bytes: return less data per request", MaxBytes)
	}
	a.body = append(a.body, b...)
	return len(b), nil
}

// complete returns the answer of a handler to a request with a method, in the form in which it travels. That is the same on
// each way to the client.
func (a *answer) complete(method string) *answer {
	if a.isTooBig {
		a = errorAnswer(http.StatusInternalServerError, "the response has more than %d bytes", MaxBytes)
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
	if method != http.MethodHead || length == "" && len(a.body) > 0 {
		length = strconv.Itoa(len(a.body))
	}
	delete(a.header, "Content-Length")
	if length != "" && !hasTrailers { // they need chunks
		a.header.Set("Content-Length", length)
	}
	if method == http.MethodHead {
		a.body = nil
	}
	return a
}

// endHeader undoes the changes of the header after WriteHeader, except for trailers.
func (a *answer) endHeader() (hasTrailers bool) {
	last := a.header
	if a.written != nil {
		a.header, a.written = a.written, nil
	}
	for name := range namesIn(a.header["Trailer"]) {
		if values := last[name]; values != nil {
			last[http.TrailerPrefix+name] = values
			delete(a.header, name)
		}
	}
	for name, values := range last {
		if strings.HasPrefix(name, http.TrailerPrefix) {
			a.header[name], hasTrailers = values, true
		}
	}
	return hasTrailers
}

func (a *answer) writeTo(w http.ResponseWriter) {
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
	for _, name := range []string{"Connection", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "Expect", resultHeader, proofHeader} {
		delete(h, name)
	}
}

// namesIn returns the canonical names in the values of a header that lists other ones.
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
