package sharded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
)

// MaxBytes is the maximum size of a request, of its answer, and of the data of a key: 16 MiB. They are
// in memory as a whole.
const MaxBytes = 16 << 20

// resultHeader is in the requests that a member passes on, and in their answers.
const resultHeader = "Hearsay-Sharded"

// Values of resultHeader.
const (
	resultDone        = "done"
	resultMoved       = "moved"       // the member does not hold the key, and has done nothing
	resultUnconfirmed = "unconfirmed" // the change may be lost
)

// Handler returns a handler that runs another one on the member that holds the key of the request. It
// accepts requests on every member, which must all have it at the same path. keyOf returns the key:
//
//	mux.Handle("/keys/{key}", service.Handler(func(r *http.Request) string { return r.PathValue("key") }, handler))
//
// GET, HEAD and OPTIONS only read the data of the key. All other methods may change it, and the answer
// follows when the other copies have the change. While the key moves, or until a crash is detected, the
// request waits, up to Config.Timeout. If a member fails after it has got the request, the request is
// repeated, except for methods that are not idempotent, such as POST.
//
// The handler returns these statuses by itself:
//
//   - 413 Content Too Large: the request has more than MaxBytes.
//   - 503 Service Unavailable: no member holds the key. Nothing was done.
//   - 504 Gateway Timeout: a member has got the request, but did not answer or lost the key. The change may or
//     may not have been made.
func (s *Service) Handler(keyOf func(*http.Request) string, handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxBytes))
		if err != nil {
			refuse(w, err)
			return
		}
		q := request{r, keyOf(r), body, handler}
		if r.Header.Get(resultHeader) == "" {
			s.route(q).writeTo(w)
			return
		}
		a, err := s.serve(r.Context(), q)
		if err != nil { // the member that has sent the request tries again
			a = newAnswer()
			a.status = http.StatusMisdirectedRequest
		}
		a.header.Set(resultHeader, resultOf(err))
		a.writeTo(w)
	})
}

// refuse answers a request with a body that cannot be read.
func refuse(w http.ResponseWriter, err error) {
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		http.Error(w, fmt.Sprintf("the request has more than %d bytes: divide it", tooLarge.Limit), http.StatusRequestEntityTooLarge)
		return
	}
	http.Error(w, "the request has no end: "+err.Error(), http.StatusBadRequest)
}

func resultOf(err error) string {
	switch err {
	case nil:
		return resultDone
	case ErrMoved:
		return resultMoved
	}
	return resultUnconfirmed
}

// request is a request for a key with its body.
type request struct {
	*http.Request
	key     string
	body    []byte
	handler http.Handler
}

func (r request) isChange() bool {
	return !slices.Contains([]string{http.MethodGet, http.MethodHead, http.MethodOptions}, r.Method)
}

func (r request) isRepeatable() bool {
	return !r.isChange() || r.Method == http.MethodPut || r.Method == http.MethodDelete
}

// serve runs the handler on this member.
func (s *Service) serve(ctx context.Context, r request) (*answer, error) {
	a := newAnswer()
	err := s.use(ctx, r.key, r.isChange(), func(uint64) {
		local := r.WithContext(ctx)
		local.Body = io.NopCloser(bytes.NewReader(r.body))
		r.handler.ServeHTTP(a, local)
	})
	return a, err
}

// route asks the holder of the key until there is an answer.
func (s *Service) route(r request) *answer {
	ctx, cancel := s.node.WithTimeout(r.Context(), s.config.Timeout)
	defer cancel()
	var last, uncertain error // of an attempt, and of one that may have made the change
	for wait := retryInterval; ctx.Err() == nil && (uncertain == nil || r.isRepeatable()); wait = longer(wait) {
		table := s.shards.Table()
		a, err := s.attempt(ctx, r, table.Owner([]byte(r.key)))
		if err == nil {
			return a
		}
		if last = err; r.isChange() && !errors.Is(err, ErrMoved) && !errors.Is(err, errUnsent) {
			uncertain = err
		}
		if s.pause(ctx, wait, func() bool { return s.shards.Table() != table }) != nil {
			break
		}
	}
	a := newAnswer()
	if uncertain != nil {
		http.Error(a, "the change may or may not have been made: "+uncertain.Error(), http.StatusGatewayTimeout)
		return a
	}
	a.header.Set("Retry-After", "1")
	http.Error(a, fmt.Sprintf("no member has answered for the key, and nothing was done: try again (%v)", last), http.StatusServiceUnavailable)
	return a
}

func (s *Service) attempt(ctx context.Context, r request, owner string) (*answer, error) {
	switch {
	case owner == "" || !s.isInContact(): // after a pause of this member, the client has perhaps gone
		return nil, fmt.Errorf("%w: this member has no contact with the others", errUnsent)
	case owner == s.node.ID():
		return s.serve(ctx, r)
	}
	return s.forward(ctx, owner, r)
}

// forward sends a request to the holder of its key.
func (s *Service) forward(ctx context.Context, owner string, r request) (*answer, error) {
	forwarded, err := http.NewRequestWithContext(ctx, r.Method, r.RequestURI, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	forwarded.Header = r.Header.Clone()
	removeHopHeaders(forwarded.Header)
	forwarded.Header.Set(resultHeader, "request")
	forwarded.Host = r.Host
	a, err := s.call(ctx, owner, forwarded)
	if err != nil {
		return nil, err
	}
	result := a.header.Get(resultHeader)
	a.header.Del(resultHeader)
	switch result {
	case resultMoved:
		return nil, ErrMoved
	case resultUnconfirmed:
		return nil, ErrUnconfirmed
	}
	return a, nil
}

// All returns a handler that runs another one on every member, and joins the answers in the order of the
// node IDs. Use it for lists, with each member answering for the keys that it holds:
//
//	mux.Handle("GET /keys", service.All(handler))
//
// The status is 503 Service Unavailable if a member does not answer.
func (s *Service) All(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(resultHeader) != "" {
			handler.ServeHTTP(w, r)
			return
		}
		ctx, cancel := s.node.WithTimeout(r.Context(), s.config.Timeout)
		defer cancel()
		all := newAnswer()
		for m := range s.node.View().Members() {
			if _, ok := m.Service(s.config.Service); !ok {
				continue
			}
			a, err := newAnswer(), error(nil)
			if m.ID == s.node.ID() {
				handler.ServeHTTP(a, r)
			} else if a, err = s.forward(ctx, m.ID, request{Request: r}); err != nil {
				http.Error(w, fmt.Sprintf("%s does not answer, try again: %v", m.ID, err), http.StatusServiceUnavailable)
				return
			}
			maps.Copy(all.header, a.header)
			_, _ = all.Write(a.body) // an answer that is too big is an error below
		}
		all.header.Del("Content-Length")
		all.writeTo(w)
	})
}

// removeHopHeaders removes the headers that concern a single connection.
func removeHopHeaders(h http.Header) {
	for _, name := range []string{"Connection", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "Content-Length"} {
		h.Del(name)
	}
}

// errUnsent: another member has certainly not got a request.
var errUnsent = errors.New("sharded: a member cannot be reached")

// call sends a request to another member, and returns its answer. It ends when the member is no longer
// live.
func (s *Service) call(ctx context.Context, member string, r *http.Request) (*answer, error) {
	m, _ := s.node.View().Get(member)
	address, ok := m.Service(s.config.Service)
	switch {
	case !m.Status.Live():
		return nil, fmt.Errorf("%w: %s is %v", errUnsent, member, m.Status)
	case !ok:
		return nil, fmt.Errorf("%w: %s publishes no service %q: add it to its hearsay.Config.Services", errUnsent, member, s.config.Service)
	}
	ctx, end := s.client.limit(ctx)
	defer end()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c := &call{member, cancel}
	defer s.setConnected(c, false)
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: s.client.checkSocket, GotConn: func(httptrace.GotConnInfo) { s.setConnected(c, true) },
	})
	r.URL.Scheme, r.URL.Host = s.config.Scheme, address.String()
	response, err := s.client.Do(r.WithContext(traced))
	if err != nil {
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
			return nil, fmt.Errorf("%w: %w", errUnsent, err)
		}
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, MaxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(body) > MaxBytes {
		return nil, fmt.Errorf("the answer of %s has more than %d bytes", member, MaxBytes)
	}
	removeHopHeaders(response.Header)
	return &answer{response.StatusCode, response.Header, body, false}, nil
}

// answer is an answer that is in memory until it is certain.
type answer struct {
	status   int
	header   http.Header
	body     []byte
	isTooBig bool
}

func newAnswer() *answer { return &answer{header: http.Header{}} }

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

func (a *answer) writeTo(w http.ResponseWriter) {
	if a.isTooBig {
		http.Error(w, fmt.Sprintf("the answer has more than %d bytes", MaxBytes), http.StatusInternalServerError)
		return
	}
	maps.Copy(w.Header(), a.header)
	w.WriteHeader(max(a.status, http.StatusOK))
	_, _ = w.Write(a.body) // the client has perhaps gone
}
