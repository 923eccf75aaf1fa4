package sharded

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/sim"
)

// describeRequest answers with all that a handler sees of a request.
func describeRequest(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	fmt.Fprintf(w, "%s %s %s %s %q %q %v %v %x %v",
		r.Method, r.Proto, r.Host, r.RequestURI, r.URL.Path, r.PathValue("rest"), r.Header, r.Trailer, sumOfText(body), err)
	if r.TLS != nil {
		fmt.Fprint(w, r.TLS.Version, r.TLS.CipherSuite, r.TLS.PeerCertificates[0].Subject, r.TLS.VerifiedChains[0][0].Subject)
	}
}

func sumOfText(text []byte) []byte { return macOf(nil, text)[:8] }

type gzipWriter struct {
	http.ResponseWriter
	packer *gzip.Writer
}

func (w gzipWriter) Write(b []byte) (int, error) { return w.packer.Write(b) }

// withGzip is the usual short middleware, which knows nothing of Content-Length.
func withGzip(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Accept-Encoding") != "gzip" {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Encoding", "gzip")
		packer, _ := gzip.NewWriterLevel(w, gzip.HuffmanOnly)
		defer packer.Close()
		next.ServeHTTP(gzipWriter{w, packer}, r)
	})
}

func withSessionCookie(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Add("Set-Cookie", "session=1")
		next.ServeHTTP(w, r)
	})
}

// hookedWriter calls a function before it sends the headers, and one for the body.
type hookedWriter struct {
	http.ResponseWriter
	before func()
	change func([]byte) []byte
}

func (w hookedWriter) WriteHeader(status int) {
	w.before()
	w.ResponseWriter.WriteHeader(status)
}

func (w hookedWriter) Write(b []byte) (int, error) { return w.ResponseWriter.Write(w.change(b)) }

// withLateCookie is like the middleware of sessions, which sets a cookie if the handler has run with its context.
func withLateCookie(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var isUsed bool
		setCookie := func() {
			if isUsed {
				w.Header().Set("Set-Cookie", "session=2")
			}
		}
		next.ServeHTTP(hookedWriter{w, setCookie, bytes.Clone}, r.WithContext(context.WithValue(r.Context(), sessionKey{}, &isUsed)))
	})
}

type sessionKey struct{}

// withSwappedCase changes the body, and does so differently a second time.
func withSwappedCase(next http.Handler) http.Handler {
	toggle := func(b []byte) []byte { return bytes.Map(func(r rune) rune { return r ^ ('a' - 'A') }, b) }
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { next.ServeHTTP(hookedWriter{w, func() {}, toggle}, r) })
}

// answering returns a handler with a fixed answer. The headers have the form "Name: value".
func answering(status int, body string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for _, header := range headers {
			name, value, _ := strings.Cut(header, ": ")
			w.Header().Add(name, value)
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func serveAlphabet(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Etag", `"1"`)
	http.ServeContent(w, r, "", time.Time{}, strings.NewReader(strings.Repeat("abcdefghijklmnopqrstuvwxyz", 400)))
}

// forwardingCase is a request and its handler. The defaults are GET and describeRequest.
type forwardingCase struct {
	name, method, rest, body string
	headers                  []string
	change                   func(*http.Request)
	handler                  http.HandlerFunc
	around                   func(http.Handler) http.Handler
}

func forwardingCases() []forwardingCase {
	const plainText = "Content-Type: text/plain"
	chunked := func(r *http.Request) { r.ContentLength, r.Body = -1, io.NopCloser(r.Body) }
	gzipped := []string{"Accept-Encoding: gzip"}
	return []forwardingCase{
		{name: "plain"},
		{name: "escapes", rest: "a%2Fb%20%ff/%2e%2e;x?q=%26&q=+;&"},
		{name: "empty-query", rest: "a?"},
		{name: "prefix", rest: "a%2Fb", around: func(next http.Handler) http.Handler { return http.StripPrefix("/prefix", next) }},
		{name: "headers", headers: []string{"Cookie: a=1; b=2", "Authorization: Bearer x", "X-Two: 1", "X-Two: 2", "X-Empty: ", "X-Bytes: \xff", "X-Forwarded-For: 192.0.2.1"}},
		{name: "no-agent", headers: []string{"User-Agent: "}},
		{name: "encodings", headers: []string{"Accept-Encoding: br", "Accept-Encoding: gzip;q=0.5"}},
		{name: "h1-hop-headers", headers: []string{"Connection: X-User", "X-User: ann", "Keep-Alive: timeout=5"}},
		{name: "post", method: http.MethodPost, body: "text"},
		{name: "empty-post", method: http.MethodPost, headers: []string{"Idempotency-Key: 1"}},
		{name: "get-with-body", body: "text"},
		{name: "own-method", method: "PURGE"},
		{name: "expect", method: http.MethodPut, body: "text", headers: []string{"Expect: 100-continue"}},
		{name: "chunked", method: http.MethodPut, body: strings.Repeat("x", 2*smallBody), change: chunked},
		{name: "request-trailer", method: http.MethodPut, body: "text", change: func(r *http.Request) { chunked(r); r.Trailer = http.Header{"Sum": {"1"}} }},
		{name: "empty", handler: func(http.ResponseWriter, *http.Request) {}},
		{name: "sniffed", handler: answering(http.StatusOK, "<html>")},
		{name: "not-sniffed", handler: func(w http.ResponseWriter, _ *http.Request) {
			w.Header()["Content-Type"] = nil
			_, _ = io.WriteString(w, "<html>")
		}},
		{name: "gzip-inside", headers: gzipped, handler: withGzip(answering(http.StatusOK, "text", plainText)).ServeHTTP},
		{name: "gzip-unasked", handler: answering(http.StatusOK, "not even valid", "Content-Encoding: gzip")},
		{name: "gzip-outside", headers: gzipped, handler: answering(http.StatusOK, "text", plainText), around: withGzip},
		{name: "head", method: http.MethodHead, handler: answering(http.StatusOK, "text")},
		{name: "head-with-length", method: http.MethodHead, handler: serveAlphabet},
		{name: "download", handler: serveAlphabet},
		{name: "range", headers: []string{"Range: bytes=2-4"}, handler: serveAlphabet},
		{name: "not-modified", headers: []string{`If-None-Match: "1"`}, handler: serveAlphabet},
		{name: "no-content", method: http.MethodDelete, handler: answering(http.StatusNoContent, "ignored", plainText)},
		{name: "redirect", handler: answering(http.StatusFound, "", "Location: /keys/a")},
		{name: "redirect-of-post", method: http.MethodPost, handler: answering(http.StatusTemporaryRedirect, "", "Location: /keys/a")},
		{name: "odd-redirect", handler: answering(http.StatusFound, "", "Location: /100%")},
		{name: "unavailable", method: http.MethodPut, handler: answering(http.StatusServiceUnavailable, "mine")},
		{name: "misdirected", handler: answering(http.StatusMisdirectedRequest, "mine")},
		{name: "cookies", handler: answering(http.StatusOK, "", "Set-Cookie: a=1", "Set-Cookie: b=2")},
		{name: "cookies-outside", handler: answering(http.StatusOK, "", "Set-Cookie: a=1"), around: withSessionCookie},
		{name: "cookies-on-the-way-out", handler: answering(http.StatusOK, "text"), around: withLateCookie},
		{name: "changed-body", handler: answering(http.StatusOK, "text"), around: withSwappedCase},
		{name: "after-cookies"},
		{name: "large-headers", headers: []string{"X-Large: " + strings.Repeat("0123456", fragmentBytes/5)}, body: "text",
			handler: func(w http.ResponseWriter, r *http.Request) {
				echoBody(w, r)
				fmt.Fprintf(w, "%x", sumOfText([]byte(r.Header.Get("X-Large"))))
			}},
		{name: "large-response-headers", handler: answering(http.StatusOK, "text", "X-Large: "+strings.Repeat("0123456", fragmentBytes/5))},
		{name: "late-header", handler: func(w http.ResponseWriter, r *http.Request) {
			answering(http.StatusCreated, "text")(w, r)
			answering(http.StatusOK, "", "X-Late: 1")(w, r)
		}},
		{name: "trailer", handler: func(w http.ResponseWriter, r *http.Request) {
			answering(http.StatusOK, "text", "Trailer: Sum")(w, r)
			w.Header().Set("Sum", "1")
			w.Header().Set(http.TrailerPrefix+"Unannounced", "2")
		}},
	}
}

// Each request goes to a server without the package, to the holder, to another member and to one that a filter excludes.
func TestForwardingIsLikeOneMachine(t *testing.T) {
	var runs atomic.Int32
	routes := func(mux *http.ServeMux, sharded func(http.Handler) http.Handler) {
		for _, test := range forwardingCases() {
			if test.handler == nil {
				test.handler = describeRequest
			}
			handler := sharded(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				runs.Add(1)
				if isUsed, ok := r.Context().Value(sessionKey{}).(*bool); ok {
					*isUsed = true
				}
				test.handler(w, r)
			}))
			if test.around != nil {
				handler = test.around(handler)
			}
			mux.Handle("/"+test.name+"/{rest...}", handler)
		}
	}
	for name, c := range map[string]servers{"HTTP": {}, "TLS": {TLS: true}, "HTTP2": {TLS: true, HTTP2: true}} {
		c.Routes = func(m *server, mux *http.ServeMux) {
			routes(mux, func(h http.Handler) http.Handler {
				return m.service.Handler(func(*http.Request) string { return "a" }, h)
			})
		}
		t.Run(name, func(t *testing.T) {
			c.run(t, 2, func(t *testing.T, c *servers) {
				c.add(gatewayID)
				c.settle()
				listener, mux := testnode.Listener(t), http.NewServeMux()
				routes(mux, func(h http.Handler) http.Handler { return h })
				c.serve(listener, mux)
				for _, test := range forwardingCases() {
					if c.HTTP2 && strings.HasPrefix(test.name, "h1-") {
						continue
					}
					want := test.send(c, &server{address: netip.MustParseAddrPort(listener.Addr().String())})
					if want.status == 0 {
						t.Fatalf("%s: %v", test.name, want)
					}
					for i, role := range []string{"the holder", "another member", "the gateway"} {
						runs.Store(0)
						if got := test.send(c, c.roles("a")[i]); !reflect.DeepEqual(got, want) || runs.Load() != 1 {
							t.Errorf("%s at %s, after %d runs:\n got %v\nwant %v", test.name, role, runs.Load(), got, want)
						}
					}
				}
			})
		})
	}
}

func (test forwardingCase) send(c *servers, to *server) webReply {
	r := c.request(test.method, to, "/"+test.name+"/"+test.rest, test.body, test.headers...)
	if r.Host = "service.test"; test.change != nil {
		test.change(r)
	}
	reply := replyTo(c.client, r)
	reply.header.Del("Date")
	if len(reply.trailer) > 0 { // only HTTP/2 can have both
		reply.header.Del("Content-Length")
	}
	return reply
}

func TestKeyCanComeFromTheConnectionOfTheClient(t *testing.T) {
	keys := map[string]func(*http.Request) string{
		"/address":     func(r *http.Request) string { return r.RemoteAddr },
		"/certificate": func(r *http.Request) string { return r.TLS.VerifiedChains[0][0].Subject.CommonName },
	}
	servers{TLS: true, Routes: func(m *server, mux *http.ServeMux) {
		for path, keyOf := range keys {
			handler := m.service.Handler(keyOf, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, keyOf(r), " at ", m.ID()) }))
			mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Add("Key", keyOf(r))
				handler.ServeHTTP(w, r)
			})
		}
	}}.run(t, 2, func(t *testing.T, c *servers) {
		for i := range 4 {
			client := c.newClient(fmt.Sprint("client", i))
			for path := range keys {
				for _, m := range c.all {
					reply := replyTo(client, c.request(http.MethodPost, m, path, ""))
					if key := reply.header.Get("Key"); reply.body != key+" at "+c.roles(key)[0].ID() {
						t.Errorf("%s at %s: %v", path, m.ID(), reply)
					}
				}
			}
		}
	})
}

func TestHandlerCanPassItsHeadersOn(t *testing.T) {
	var client *http.Client
	servers{Routes: func(m *server, mux *http.ServeMux) {
		mux.Handle("/alias/{key}", m.service.Handler(keyInPath, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			next, _ := http.NewRequestWithContext(r.Context(), http.MethodGet, "http://"+m.address.String()+"/keys/b", nil)
			next.Header = r.Header.Clone()
			reply := replyTo(client, next)
			answering(reply.status, reply.body)(w, r)
		})))
	}}.run(t, 2, func(t *testing.T, c *servers) {
		client = c.client
		c.expect(http.StatusOK, c.send(http.MethodPut, c.all[0], "/keys/b", "x"))
		for _, m := range c.all {
			if reply := c.send(http.MethodGet, m, "/alias/a", ""); reply.body != "x" || strings.Contains(reply.String(), "Hearsay") {
				t.Errorf("at %s: %v", m.ID(), reply)
			}
		}
	})
}

func TestHandlerThatPanicsRunsOnceAndLeavesItsKey(t *testing.T) {
	var runs atomic.Int32
	servers{Copies: 2, Routes: func(m *server, mux *http.ServeMux) {
		mux.Handle("/panic/{key}", m.service.Handler(keyInPath, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			runs.Add(1)
			m.store.ServeHTTP(w, r)
			panic("secret")
		})))
		mux.Handle("/all", m.service.All(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("secret") })))
	}}.run(t, 2, func(t *testing.T, c *servers) {
		c.expect(http.StatusOK, c.send(http.MethodPut, c.all[0], "/keys/a", "before"))
		for _, m := range c.all {
			for _, method := range []string{http.MethodPut, http.MethodPost, http.MethodDelete, http.MethodGet} {
				runs.Store(0)
				body := c.expect(http.StatusInternalServerError, c.send(method, m, "/panic/a", m.ID()))
				if runs.Load() != 1 || strings.Contains(body, "secret") || strings.Contains(body, "before") {
					t.Errorf("%s at %s: %q after %d runs", method, m.ID(), body, runs.Load())
				}
				c.expectOnAll("a", "before")
			}
			c.expect(http.StatusInternalServerError, c.send(http.MethodGet, m, "/all", ""))
		}
	})
}

func TestHandlerLearnsThatItsClientHasGone(t *testing.T) {
	var waited atomic.Int64
	servers{Routes: func(m *server, mux *http.ServeMux) {
		mux.Handle("/wait/{key}", m.service.Handler(keyInPath, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			began := time.Now()
			<-r.Context().Done()
			waited.Add(int64(time.Since(began)))
		})))
	}}.run(t, 2, func(t *testing.T, c *servers) {
		for _, m := range c.all {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			c.expect(0, replyTo(c.client, c.request(http.MethodPut, m, "/wait/a", "x").WithContext(ctx)))
			cancel()
			time.Sleep(time.Second)
			if got := time.Duration(waited.Swap(0)); got != time.Second {
				t.Errorf("through %s, the handler has waited for %v", m.ID(), got)
			}
		}
	})
}

// shiftedNode is a node with a wrong clock.
type shiftedNode struct {
	*sim.Node
	shift *time.Duration
}

func (n shiftedNode) Now() time.Time {
	return n.Node.Now().Add(time.Duration(n.Index()) * *n.shift)
}

func TestForwardingNeedsNoEqualClocks(t *testing.T) {
	shift := 5 * time.Hour
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2, node: func(n *sim.Node) hearsay.AnyNode { return shiftedNode{n, &shift} }})
	for _, shift = range []time.Duration{shift, -shift} {
		for _, n := range c.roles("a") {
			c.must(http.MethodPost, n, "a", "x")
		}
	}
	if text := c.must(http.MethodGet, c.member("a", false), "a", ""); text != "xxxxxx" {
		t.Errorf("the value is %q", text)
	}
	c.checkCopies()
}
