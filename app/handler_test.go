package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestHandlerFuncAnswersWithTheStatusOfItsError(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged) // slog's default logger writes there
	for _, c := range []struct {
		err    error
		status int
	}{
		{hearsay.WithCode(sharded.ErrNotFound, http.StatusUnauthorized), 401},
		{hearsay.WithCode(sharded.ErrNotFound, 5), 404}, // a code of gRPC
		{hearsay.WithCode(io.EOF, http.StatusOK), 500},
		{sharded.KeyErrors{"a": sharded.ErrInvalid, "b": sharded.ErrUnconfirmed}, 504},
		{errors.Join(hearsay.ErrNotCalled, sharded.ErrInvalid, hearsay.ErrTooLarge), 413},
		{&http.MaxBytesError{Limit: 1}, 413},
		{errors.Join(hearsay.ErrNotCalled, sharded.ErrInvalid), 400},
		{clusterstate.ErrInvalid, 400},
		{sharded.ErrConflict, 409},
		{sharded.ErrTaken, 409},
		{errors.Join(hearsay.ErrNotCalled, context.DeadlineExceeded), 503},
		{hearsay.ErrClosed, 503},
		{hearsay.ErrNoAnswer, 504},
		{&hearsay.HandlerError{Text: "a panic"}, 500},
	} {
		err, response := fmt.Errorf("a step: %w", c.err), httptest.NewRecorder()
		logged.Reset()
		HandlerFunc(func(http.ResponseWriter, *http.Request) error { return err }).ServeHTTP(response, httptest.NewRequest("GET", "/", nil))
		text, isPrivate := plainText(err), c.status >= 500
		if isPrivate {
			text = http.StatusText(c.status)
		}
		if response.Code != c.status || strings.TrimSpace(response.Body.String()) != text {
			t.Errorf("%q gives %d %q, want %d %q", c.err, response.Code, response.Body, c.status, text)
		}
		if strings.Contains(logged.String(), "a step: ") != isPrivate {
			t.Errorf("%q logs %q", c.err, &logged)
		}
	}
}

func TestHandlerFuncTellsAClientOnlyTheCause(t *testing.T) {
	refuse := sharded.NewUpdate("refuse", func(*sharded.Item[wire.StringValue], *wire.Empty) (*wire.Empty, error) {
		return nil, fmt.Errorf("no such link: %w", sharded.ErrNotFound)
	})
	inEmptyDirectory(t, func(t *testing.T) {
		started := make(chan *sharded.Map[wire.StringValue], 1)
		launch(t, "", func(a *App) (http.Handler, error) {
			links, err := Map(a, sharded.Declare[wire.StringValue]("links"), refuse)
			started <- links
			return nil, err
		})
		links, ctx := <-started, testenv.Context(t)
		_, missing := links.Get(ctx, "k")
		_, refused := refuse.Call(ctx, links, "k", nil)
		_, negative := links.PutIf(ctx, "k", &wire.StringValue{}, -1, 0)
		long := links.Delete(ctx, strings.Repeat("k", 3000))
		many := links.PutMany(ctx, map[string]*wire.StringValue{"k": nil}, 0)
		remote := fmt.Errorf("n2: %w", hearsay.WithCode(&hearsay.HandlerError{Text: "the room is full"}, http.StatusConflict))
		own := hearsay.WithCode(errors.New("give a url: http://go.dev"), http.StatusBadRequest)
		for want, err := range map[string]error{
			"the key does not exist":                                    missing,
			"no such link: the key does not exist":                      refused,
			"the TTL is -1ns: give a positive time, or 0 for no expiry": negative,
			"the key has 3000 bytes: use up to 2048":                    long,
			`key "k": the value is nil: use Delete to remove a key`:     many,
			"the room is full":                                          remote,
			"give a url: http://go.dev":                                 own,
		} {
			got := httptest.NewRecorder()
			HandlerFunc(func(http.ResponseWriter, *http.Request) error { return err }).ServeHTTP(got, httptest.NewRequest("GET", "/", nil))
			if got.Body.String() != want+"\n" {
				t.Errorf("%q gives %q, want %q", err, got.Body, want)
			}
		}
	})
}

func TestHandlerFuncBreaksOffAResponseThatHasBegun(t *testing.T) {
	for name, begin := range map[string]func(http.ResponseWriter){
		"a status":   func(w http.ResponseWriter) { w.WriteHeader(http.StatusCreated) },
		"a body":     func(w http.ResponseWriter) { fmt.Fprint(w, "half") },
		"a flush":    func(w http.ResponseWriter) { w.(http.Flusher).Flush() },
		"controller": func(w http.ResponseWriter) { must(t, http.NewResponseController(w).Flush()) },
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if cause := recover(); cause != http.ErrAbortHandler {
					t.Errorf("the handler ends with %v", cause)
				}
			}()
			failing := HandlerFunc(func(w http.ResponseWriter, _ *http.Request) error { begin(w); return io.EOF })
			failing.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
		})
	}
}
