package sharded

import (
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"strings"
)

// answer is an HTTP answer that is in memory until it is certain.
type answer struct {
	status   int
	header   http.Header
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
		a.status = status
	}
}

// Write implements http.ResponseWriter.
func (a *answer) Write(b []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	if len(a.body)+len(b) > MaxBytes {
		a.isTooBig = true
		return 0, fmt.Errorf("the answer has more than %d bytes: divide it", MaxBytes)
	}
	a.body = append(a.body, b...)
	return len(b), nil
}

// complete returns the answer of a handler to a request with a method, in the form in which it travels. That is the same on
// each way to the client.
func (a *answer) complete(method string) *answer {
	if a.isTooBig {
		a = errorAnswer(http.StatusInternalServerError, "the answer has more than %d bytes", MaxBytes)
	}
	a.WriteHeader(http.StatusOK)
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
	if length != "" {
		a.header.Set("Content-Length", length)
	}
	if method == http.MethodHead {
		a.body = nil
	}
	return a
}

func (a *answer) writeTo(w http.ResponseWriter) {
	maps.Copy(w.Header(), a.header)
	w.WriteHeader(max(a.status, http.StatusOK))
	if len(a.body) > 0 {
		_, _ = w.Write(a.body) // the client has perhaps gone
	}
}

// removeHopHeaders removes the headers that concern a single connection, and those of this package.
func removeHopHeaders(h http.Header) {
	for _, names := range h["Connection"] {
		for name := range strings.SplitSeq(names, ",") {
			h.Del(strings.TrimSpace(name))
		}
	}
	for _, name := range []string{"Connection", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "Expect", resultHeader, proofHeader} {
		delete(h, name)
	}
}
