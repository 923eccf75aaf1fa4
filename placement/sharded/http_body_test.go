package sharded

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
)

func echoForm(w http.ResponseWriter, r *http.Request) {
	_ = r.FormValue("value")
	fmt.Fprint(w, r.Form["value"])
	if file, header, err := r.FormFile("file"); err == nil {
		defer file.Close()
		size, _ := io.Copy(io.Discard, file)
		fmt.Fprint(w, header.Filename, size)
	}
}

func echoBody(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) }

// countedBody is a wrapper like those of middleware for metrics.
type countedBody struct {
	io.ReadCloser
	count int
}

func (b *countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.count += n
	return n, err
}

// bodyCase is a request that middleware looks at. Its answer has a status, and contains a text.
type bodyCase struct {
	name, contentType, body string
	look                    func(*http.Request)
	handler                 http.HandlerFunc
	status                  int
	text                    string
}

func bodyCases() []bodyCase {
	const formType, form = "application/x-www-form-urlencoded", "value=b%20c&token=t&value=a"
	var upload strings.Builder
	w := multipart.NewWriter(&upload)
	file, _ := w.CreateFormFile("file", `a "name"`)
	_, _ = file.Write(make([]byte, 100_000))
	_, _, _ = w.WriteField("value", "b\r\nc"), w.WriteField("token", "t"), w.Close()
	uploadType, uploaded := w.FormDataContentType(), `c]a "name"100000`

	parse := func(r *http.Request) { _ = r.FormValue("token") }
	read := func(count int64) func(*http.Request) {
		return func(r *http.Request) { _, _ = io.CopyN(io.Discard, r.Body, count) }
	}
	parseAndRestore := func(r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		parse(r)
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	wrap := func(r *http.Request) {
		logged := io.NopCloser(io.TeeReader(r.Body, io.Discard))
		r.Body = &countedBody{ReadCloser: http.MaxBytesReader(nil, logged, 1000)}
	}
	wrapAndRead := func(r *http.Request) {
		wrap(r)
		read(2)(r)
	}
	peek := func(r *http.Request) {
		buffered := bufio.NewReader(r.Body)
		_, _ = buffered.Peek(2)
		r.Body = io.NopCloser(buffered)
	}
	putBack := func(r *http.Request) {
		head, _ := io.ReadAll(io.LimitReader(r.Body, 2))
		r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(head), r.Body))
	}
	var packed strings.Builder
	packer := gzip.NewWriter(&packed)
	_, _ = io.WriteString(packer, "text")
	_ = packer.Close()
	unpack := func(r *http.Request) {
		if r.Header.Get("Content-Type") == "application/gzip" {
			r.Body, _ = gzip.NewReader(r.Body)
			r.ContentLength = -1
			r.Header.Del("Content-Type")
		}
	}
	const refused = http.StatusInternalServerError
	return []bodyCase{
		{"form", formType, form, parse, echoForm, http.StatusOK, "[b c a query]"},
		{"upload", uploadType, upload.String(), parse, echoForm, http.StatusOK, uploaded},
		{"upload-on-disk", uploadType, upload.String(), func(r *http.Request) { _ = r.ParseMultipartForm(1) }, echoForm, http.StatusOK, uploaded},
		{"restored-form", formType, form, parseAndRestore, echoBody, http.StatusOK, form},
		{"restored-upload", uploadType, upload.String(), parseAndRestore, echoBody, http.StatusOK, upload.String()},
		{"no-form", "text/plain", "text", parse, echoBody, http.StatusOK, "text"},
		{"empty", "", "", read(100), echoBody, http.StatusOK, ""},
		{"bytes-of-a-form", formType, "text", parse, echoBody, refused, "Request.Body"},
		{"invalid-form", formType, "a;b", parse, echoForm, refused, "nothing was done"},
		{"invalid-upload", uploadType, upload.String()[:1000], parse, echoForm, refused, "nothing was done"},
		{"read", "text/plain", "text", read(100), echoBody, refused, "nothing was done"},
		{"read-in-part", "text/plain", "text", read(2), echoBody, refused, "nothing was done"},
		{"wrapped", "text/plain", "text", wrap, echoBody, http.StatusOK, "text"},
		{"wrapped-and-read-in-part", "text/plain", "text", wrapAndRead, echoBody, refused, "nothing was done"},
		{"peeked", "text/plain", "text", peek, echoBody, http.StatusOK, "text"},
		{"unpacked", "application/gzip", packed.String(), unpack, echoBody, http.StatusOK, "text"},
		{"put-back", "text/plain", "text", putBack, echoBody, http.StatusOK, "text"},
	}
}

func TestBodyThatMiddlewareHasReadIsNeverLost(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	cases := bodyCases()
	routes := func(m *server, mux *http.ServeMux) {
		for _, test := range cases {
			inner := m.service.Handler(keyInPath, test.handler)
			mux.HandleFunc("/"+test.name+"/{key}", func(w http.ResponseWriter, r *http.Request) {
				test.look(r)
				inner.ServeHTTP(w, r)
			})
		}
	}
	for _, isHTTP2 := range []bool{false, true} {
		servers{Routes: routes, TLS: isHTTP2, HTTP2: isHTTP2}.run(t, 2, func(t *testing.T, c *servers) {
			for _, test := range cases {
				for role, to := range c.roles("a") {
					for _, how := range []framing{withLength, withoutLength, afterContinue} {
						test.check(c, to, role == 0, how)
					}
				}
			}
		})
	}
}

// framing is how a client sends a body.
type framing string

const (
	withLength    framing = "with a length"
	withoutLength framing = "without a length"
	afterContinue framing = "without a length, after 100 Continue"
)

func (test bodyCase) check(c *servers, to *server, isHolder bool, how framing) {
	hasLength, expectsContinue := how == withLength, how == afterContinue
	r := c.request(http.MethodPost, to, "/"+test.name+"/a?value=query", test.body)
	if test.contentType != "" {
		r.Header.Set("Content-Type", test.contentType)
	}
	if !hasLength {
		r.ContentLength, r.Body = -1, io.NopCloser(r.Body)
	}
	if expectsContinue {
		r.Header.Set("Expect", "100-continue")
	}
	if got := replyTo(c.client, r); got.status != test.status || !strings.Contains(got.body, test.text) {
		c.t.Errorf("%s, HTTP/2 %v, at the holder %v, %s: %v", test.name, c.HTTP2, isHolder, how, got)
	}
}

// Without the context, the service cannot see how much middleware has read.
func TestMiddlewareMayReplaceTheContext(t *testing.T) {
	servers{Around: func(_ *server, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { next.ServeHTTP(w, r.WithContext(context.Background())) })
	}}.run(t, 2, func(t *testing.T, c *servers) {
		for _, m := range c.all {
			for body, status := range map[string]int{"x": http.StatusOK, "": http.StatusLengthRequired} {
				r := c.request(http.MethodPost, m, "/keys/a", body, "Content-Type: text/plain")
				r.ContentLength, r.Body = -1, io.NopCloser(r.Body)
				c.expect(status, replyTo(c.client, r))
			}
		}
		if text := c.roles("a")[0].store.text("a"); text != "xx" {
			t.Errorf("the value is %q", text)
		}
	})
}

func TestBodyThatOutgrowsItsLengthIsNamed(t *testing.T) {
	servers{Around: func(_ *server, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Body = io.NopCloser(strings.NewReader("unpacked"))
			next.ServeHTTP(w, r)
		})
	}}.run(t, 1, func(t *testing.T, c *servers) {
		if text := c.expect(http.StatusInternalServerError, c.send(http.MethodPut, c.all[0], "/keys/a", "x")); !strings.Contains(text, "ContentLength") {
			t.Errorf("the response is %q", text)
		}
	})
}
