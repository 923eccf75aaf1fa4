package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/basics/exactjson"
	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
	"github.com/hearsay-gossip/hearsay/internal/node/typedstate"
)

// On a read-only address, the endpoints that read use only the node's own descriptions, and so call no other member.

// fieldQuery returns the endpoint for a function that reads typed state.
func fieldQuery(serve func(*handler, http.ResponseWriter, *http.Request, typedstate.Query) error, parameters ...string) endpoint {
	return endpoint{parameters: parameters, serve: func(h *handler, w http.ResponseWriter, r *http.Request) error {
		q, err := typedstate.ParseQuery(r.URL.Query())
		if err != nil {
			return fieldError(err)
		}
		if _, err := h.loadedKV(r.Context()); err != nil {
			return err
		}
		q.IsLocal = h.isReadOnly
		return fieldError(serve(h, w, r, q))
	}}
}

// fieldError gives an error of package typedstate its code.
func fieldError(err error) error {
	var code Code
	switch {
	case errors.Is(err, typedstate.ErrBadRequest), errors.Is(err, clusterstate.ErrInvalid):
		code = CodeBadRequest
	case errors.Is(err, typedstate.ErrUnknownField):
		code = CodeUnknownField
	case errors.Is(err, typedstate.ErrUnknownKey):
		code = CodeUnknownKey
	case errors.Is(err, clusterstate.ErrTooLarge), errors.Is(err, messagejson.ErrTooLarge):
		code = CodeTooLarge
	default:
		return err
	}
	return &Error{Code: code, Message: messageOf(err)}
}

func (h *handler) serveCatalog(w http.ResponseWriter, r *http.Request, q typedstate.Query) error {
	isLocal, err := boolParameter(r, "local")
	if err != nil {
		return err
	}
	catalog, err := h.fields.Catalog(r.Context(), isLocal || q.IsLocal)
	if err == nil {
		h.write(w, http.StatusOK, catalog)
	}
	return err
}

// serveFieldValue does not indent, which could multiply the size of a deeply nested value.
func (h *handler) serveFieldValue(w http.ResponseWriter, r *http.Request, q typedstate.Query) error {
	e, err := h.fields.Get(r.Context(), q)
	if err == nil {
		h.beginStream(w, "application/json").write(e.Line())
	}
	return err
}

func (h *handler) serveFieldEntries(w http.ResponseWriter, r *http.Request, q typedstate.Query) error {
	entries, err := h.fields.Entries(r.Context(), q)
	if err != nil {
		return err
	}
	out := h.beginStream(w, typeLines)
	defer out.end()
	for e := range entries {
		if !out.write(e.Line()) {
			break
		}
	}
	return nil
}

func (h *handler) serveFieldChanges(w http.ResponseWriter, r *http.Request, q typedstate.Query) error {
	release, err := h.acquireStream(r.Context())
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	changes, err := h.fields.Changes(ctx, q)
	if err != nil {
		return err
	}
	out := h.beginStream(w, typeLines)
	defer out.end()
	if r.Method == http.MethodHead {
		return nil
	}
	entries, freshness := channelOf(ctx, changes), h.followFreshness(ctx)
	for isOpen := true; isOpen && out.flush(); {
		select {
		case batch := <-entries:
			isOpen = batch != nil
			for _, e := range batch {
				isOpen = isOpen && out.write(e.Line())
			}
		case next := <-freshness:
			isOpen = out.writeLine(fieldStreamLine{Freshness: next.String()})
		}
	}
	return nil
}

// fieldStreamLine is a line of /v1/fields/changes: a change, or only the freshness.
type fieldStreamLine struct {
	typedstate.Entry
	Freshness string `json:"freshness,omitempty"`
}

// fieldWait is the part of a request that waits for other members.
type fieldWait struct {
	Wait    confirmations `json:"wait,omitempty"`
	Timeout duration      `json:"timeout,omitempty"`
}

// fieldWriteRequest is the body of POST /v1/fields/value.
type fieldWriteRequest struct {
	typedstate.Write
	// ExactKey takes the place of Write.Key in JSON.
	ExactKey *exactjson.Text `json:"key,omitempty"`
	fieldWait
}

// fieldClearRequest is the body of POST /v1/fields/clear.
type fieldClearRequest struct {
	typedstate.Clearing
	fieldWait
}

// writeField logs neither the key nor the value, like logWrites.
func (h *handler) writeField(ctx context.Context, body *fieldWriteRequest) (any, error) {
	body.Key = (*string)(body.ExactKey)
	result, err := h.changeFields(ctx, body.fieldWait, func() (typedstate.Result, error) { return h.fields.Write(ctx, body.Write) })
	if !errors.Is(err, clusterstate.ErrNotLoaded) { // clients repeat such a write until it succeeds
		var code error // the message may quote the value
		if err != nil {
			code = errors.New(string(errorOf(err).Code))
		}
		h.logChange("field", map[string]string{"field": fmt.Sprintf("%.200s", body.Field)}, code)
	}
	return result, err
}

func (h *handler) clearField(ctx context.Context, body *fieldClearRequest) (any, error) {
	return h.changeFields(ctx, body.fieldWait, func() (typedstate.Result, error) { return h.fields.Clear(ctx, body.Clearing) })
}

// changeFields makes a change, and then waits until it is confirmed. The change counts towards the timeout, because it may
// have to wait for descriptions.
func (h *handler) changeFields(ctx context.Context, wait fieldWait, change func() (typedstate.Result, error)) (any, error) {
	if wait.Timeout < 0 {
		return nil, newError(CodeBadRequest, "timeout is %v: give a positive duration", time.Duration(wait.Timeout))
	}
	if _, err := h.loadedKV(ctx); err != nil {
		return nil, err
	}
	release, err := h.acquireCommand(ctx)
	if err != nil {
		return nil, err
	}
	release = sync.OnceFunc(release)
	defer release()
	start := time.Now()
	result, err := change()
	if err != nil || result.Outcome == fieldstore.Ignored {
		return result, fieldError(err)
	}
	if wait.Wait == 0 {
		release() // as in writeKV
	}
	rest := cmp.Or(time.Duration(wait.Timeout), h.RequestTimeout) - time.Since(start)
	return result, h.awaitMembers(ctx, int(wait.Wait), max(rest.Round(time.Millisecond), time.Millisecond))
}
