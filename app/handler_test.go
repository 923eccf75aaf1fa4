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
	"github.com/hearsay-gossip/hearsay/placement/sharded"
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
		{errors.Join(hearsay.ErrNotCalled, context.DeadlineExceeded), 503},
		{hearsay.ErrClosed, 503},
		{hearsay.ErrNoAnswer, 504},
		{&hearsay.HandlerError{Text: "a panic"}, 500},
	} {
		err, response := fmt.Errorf("a step: %w", c.err), httptest.NewRecorder()
		logged.Reset()
		HandlerFunc(func(http.ResponseWriter, *http.Request) error { return err }).ServeHTTP(response, httptest.NewRequest("GET", "/", nil))
		text, isPrivate := err.Error(), c.status >= 500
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
