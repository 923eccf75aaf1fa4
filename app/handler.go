package app

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"regexp"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/state/replica"
)

// This file turns the errors of maps, calls and state into HTTP responses, so that a client can tell its own mistake from an outage.

// HandlerFunc is an HTTP handler that can return an error. The client then gets the first status that fits:
//
//	400 to 599   the code of hearsay.WithCode, also from an update or a call on another member
//	504          the outcome of a write is unknown: sharded.ErrUnconfirmed
//	413          the input is too large, also for http.MaxBytesReader
//	400          the input is refused for another reason, as with sharded.ErrInvalid
//	404          sharded.ErrNotFound
//	409          sharded.ErrConflict and sharded.ErrTaken
//	503          the cluster cannot serve the operation now, and it had no effect, as with hearsay.ErrNotCalled
//	504          a member has not answered, or a context has ended
//	500          any other error
//
// The status describes the operation that has failed: earlier writes of the handler remain.
//
// With a status below 500, the client also gets the text of the error, without the names of hearsay's packages and methods. The text of
// any other error can name members, files and the keys of other clients, so it goes to slog's default logger instead.
//
// If the response has begun, an error breaks it off, so that the client does not take a part for the whole. To hijack the connection or
// set a deadline, use [http.NewResponseController].
type HandlerFunc func(w http.ResponseWriter, r *http.Request) error

// ServeHTTP implements [http.Handler].
func (f HandlerFunc) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	response := &watchedResponse{ResponseWriter: w}
	err := f(response, r)
	if err == nil {
		return
	}
	status, text := statusOf(err), plainText(err)
	if status >= http.StatusInternalServerError {
		slog.WarnContext(r.Context(), "request failed", "method", r.Method, "pattern", r.Pattern, "status", status, "error", err)
		text = http.StatusText(status)
	}
	if response.hasBegun {
		panic(http.ErrAbortHandler)
	}
	http.Error(w, text, status)
}

// errorStatuses is in the order of precedence, because one error can match several.
var errorStatuses = []struct {
	status int
	causes []error
}{
	{http.StatusGatewayTimeout, []error{sharded.ErrUnconfirmed}},
	{http.StatusRequestEntityTooLarge, []error{hearsay.ErrTooLarge, clusterstate.ErrTooLarge}},
	{http.StatusBadRequest, []error{sharded.ErrInvalid, clusterstate.ErrInvalid, replica.ErrInvalid}},
	{http.StatusNotFound, []error{sharded.ErrNotFound}},
	{http.StatusConflict, []error{sharded.ErrConflict, sharded.ErrTaken}},
	{http.StatusServiceUnavailable, []error{
		hearsay.ErrNotCalled, sharded.ErrMoved, hearsay.ErrClosed, clusterstate.ErrNotLoaded, clusterstate.ErrFull,
	}},
	{http.StatusGatewayTimeout, []error{hearsay.ErrNoAnswer, hearsay.ErrGone, context.DeadlineExceeded, context.Canceled}},
}

func statusOf(err error) int {
	if code := hearsay.CodeOf(err); code >= 400 && code <= 599 {
		return int(code)
	}
	if _, isLongBody := errors.AsType[*http.MaxBytesError](err); isLongBody {
		return http.StatusRequestEntityTooLarge
	}
	for _, row := range errorStatuses {
		for _, cause := range row.causes {
			if errors.Is(err, cause) {
				return row.status
			}
		}
	}
	return http.StatusInternalServerError
}

// origins matches the parts of an error that tell a programmer where it arose. They are found in the text, because that is all that
// arrives of an error on another member. The protobuf module varies the space after its name on purpose.
var origins = regexp.MustCompile(`(?m)(^|: )(?:(?:hearsay|sharded|clusterstate|replica|wire|wirejson|proto|http|call "[^"]*"|` +
	regexp.QuoteMeta(hearsay.ErrTooLarge.Error()) + `):[ \x{a0}])+`)

// plainText returns the cause of an error, for a client.
func plainText(err error) string {
	if remote, ok := errors.AsType[*hearsay.HandlerError](err); ok {
		err = remote // the error of a call also names the member
	}
	return origins.ReplaceAllString(err.Error(), "$1")
}

// watchedResponse notes when it is too late for the status of an error.
type watchedResponse struct {
	http.ResponseWriter
	hasBegun bool
}

func (w *watchedResponse) WriteHeader(status int) {
	w.hasBegun = w.hasBegun || status >= http.StatusOK // an informational status is followed by another
	w.ResponseWriter.WriteHeader(status)
}

func (w *watchedResponse) Write(b []byte) (int, error) {
	w.hasBegun = true
	return w.ResponseWriter.Write(b)
}

// FlushError is what http.ResponseController calls.
func (w *watchedResponse) FlushError() error {
	w.hasBegun = true
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Flush implements [http.Flusher].
func (w *watchedResponse) Flush() { _ = w.FlushError() }

// Unwrap gives http.ResponseController the other methods of the connection.
func (w *watchedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }
