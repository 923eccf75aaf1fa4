package app

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wirejson"
)

// This file serves generated messages as JSON, so that the handler of a service has only its own logic.

// maxJSONBytes has room for the largest value of a map, which JSON makes a few times as long.
const maxJSONBytes = 1 << 20

// jsonMessage is a pointer to a generated message.
type jsonMessage[T any] interface {
	*T
	wirejson.Message
}

// JSON returns a handler that decodes the body of a request, calls handle, and answers with its result. Both are generated messages in
// the JSON form of protobuf. It needs no type arguments.
//
// The client gets 413 for a body above 1 MiB, and 400 for one that is missing, is invalid or has an unknown field. If Body is
// [wire.Empty], the request's body is left unread. The argument body is never nil, and belongs to handle.
//
// The status is 200, or 204 for a nil result. An error is answered as by any [HandlerFunc]. handle may use w to set headers, and
// another status such as 201.
func JSON[Body, Result any, BodyPointer jsonMessage[Body], ResultPointer jsonMessage[Result]](
	handle func(w http.ResponseWriter, r *http.Request, body *Body) (*Result, error),
) HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		body := new(Body)
		if err := readJSON(r, BodyPointer(body)); err != nil {
			return err
		}
		w.Header().Set("Content-Type", "application/json") // now, because a status from handle sends the headers
		response := &watchedResponse{ResponseWriter: w}
		result, err := handle(response, r, body)
		if err != nil {
			return err
		}
		if result != nil {
			return writeJSON(w, ResultPointer(result))
		}
		if !response.hasBegun {
			w.Header().Del("Content-Type")
			w.WriteHeader(http.StatusNoContent)
		}
		return nil
	}
}

var errNoBody = hearsay.WithCode(errors.New("the request has no body: send a JSON object"), http.StatusBadRequest)

func readJSON(r *http.Request, m wirejson.Message) error {
	if _, isUnused := m.(*wire.Empty); isUnused {
		return nil
	}
	if r.Body == nil { // as in a test's request from http.NewRequest
		return errNoBody
	}
	text, err := io.ReadAll(io.LimitReader(r.Body, maxJSONBytes+1))
	_, isBeyondOwnLimit := errors.AsType[*http.MaxBytesError](err)
	switch {
	case isBeyondOwnLimit:
		return err
	case err != nil: // its text can have the addresses of the connection
		return hearsay.WithCode(errors.New("the body is incomplete"), http.StatusBadRequest)
	case len(text) > maxJSONBytes:
		return hearsay.WithCode(fmt.Errorf("the body is too large: send up to %d bytes", maxJSONBytes), http.StatusRequestEntityTooLarge)
	case len(text) == 0:
		return errNoBody
	}
	if err := wirejson.Unmarshal(text, m); err != nil {
		return hearsay.WithCode(fmt.Errorf("the body is invalid: %w", err), http.StatusBadRequest)
	}
	return nil
}

func writeJSON(w http.ResponseWriter, m wirejson.Message) error {
	text, err := wirejson.Marshal(m)
	if err != nil {
		return err
	}
	_, _ = w.Write(append(text, '\n')) // it fails only if the client has gone
	return nil
}
