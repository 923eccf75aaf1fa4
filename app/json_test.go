package app

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestJSONAnswersWithTheResultOrTheCause(t *testing.T) {
	const typeJSON, typeText = "application/json", "text/plain; charset=utf-8"
	echo := JSON(func(w http.ResponseWriter, r *http.Request, body *kvv1.Value) (*kvv1.Value, error) {
		switch r.URL.Path {
		case "/created":
			w.WriteHeader(http.StatusCreated)
		case "/nothing":
			return nil, nil
		case "/missing":
			return body, sharded.ErrNotFound
		}
		return body, nil
	})
	text := strings.NewReader
	for _, c := range []struct {
		path              string
		body              io.Reader
		status            int
		contentType, want string
	}{
		{"/", text(`{ "data": "AQ==" }`), 200, typeJSON, `{"data":"AQ=="}`},
		{"/", text("{}" + strings.Repeat(" ", maxJSONBytes-2)), 200, typeJSON, "{}"},
		{"/created", text("{}"), 201, typeJSON, "{}"},
		{"/nothing", text("{}"), 204, "", ""},
		{"/missing", text("{}"), 404, typeText, "the key does not exist"},
		{"/", nil, 400, typeText, "the request has no body: send a JSON object"},
		{"/", text(`{"dta":1}`), 400, typeText, `the body is invalid: (line 1:2): unknown field "dta"`},
		{"/", io.MultiReader(text("{}"), iotest.ErrReader(errors.New("read tcp 10.0.0.1"))), 400, typeText, "the body is incomplete"},
		{"/", text("{}" + strings.Repeat(" ", maxJSONBytes)), 413, typeText, "the body is too large: send up to 1048576 bytes"},
		{"/", http.MaxBytesReader(nil, io.NopCloser(text("{}")), 1), 413, typeText, "request body too large"},
	} {
		got := httptest.NewRecorder()
		echo.ServeHTTP(got, httptest.NewRequest("POST", c.path, c.body))
		if contentType := got.Result().Header.Get("Content-Type"); contentType != c.contentType {
			t.Errorf("%q has the type %q, want %q", c.want, contentType, c.contentType)
		}
		if got.Code != c.status || strings.TrimSpace(got.Body.String()) != c.want {
			t.Errorf("the answer is %d %q, want %d %q", got.Code, got.Body, c.status, c.want)
		}
	}
}

func TestJSONLeavesTheBodyToAHandlerOfEmpty(t *testing.T) {
	got := httptest.NewRecorder()
	JSON(func(_ http.ResponseWriter, r *http.Request, _ *wire.Empty) (*wire.StringValue, error) {
		text, err := io.ReadAll(r.Body)
		return &wire.StringValue{Value: string(text)}, err
	}).ServeHTTP(got, httptest.NewRequest("POST", "/", strings.NewReader("no JSON")))
	if got.Body.String() != `"no JSON"`+"\n" {
		t.Errorf("the answer is %d %q", got.Code, got.Body)
	}
}
