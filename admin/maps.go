package admin

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/operate/typedmaps"
)

// This file serves the sharded maps of the cluster. Even a read calls other members, so a read-only address has none of it.

func mapEndpoint[Request, Response any](
	maxBodyBytes int64, run func(*typedmaps.Service, context.Context, Request) (Response, error),
) endpoint {
	return endpoint{serve: func(h *handler, w http.ResponseWriter, r *http.Request) error {
		var request Request
		endTurn, err := h.receive(w, r, maxBodyBytes, &request)
		if err != nil {
			return err
		}
		defer endTurn()
		if _, err := h.knownView(r.Context()); err != nil {
			return err
		}
		release, err := h.acquireCommand(r.Context())
		if err != nil {
			return err
		}
		defer release()
		response, err := run(h.maps, r.Context(), request)
		err = mapError(err)
		h.logMapWrite(request, err)
		if err == nil { // without indentation, which could multiply the size of a deeply nested value
			h.beginStream(w, "application/json").write(typedmaps.Line(response))
		}
		return err
	}}
}

// mapPutRequest is a typedmaps.PutRequest as the node keeps it.
type mapPutRequest struct {
	typedmaps.Target
	Entries   mapEntries          `json:"entries"`
	IfVersion typedmaps.Condition `json:"if_version"`
}

// mapEntries are the entries of a mapPutRequest.
type mapEntries struct{ textList[typedmaps.Entry] }

// UnmarshalJSON stops at the first entry that has an unknown field or a wrong type.
func (e *mapEntries) UnmarshalJSON(data []byte) error { return e.set(data, "entries", "entry") }

func putMapEntries(s *typedmaps.Service, ctx context.Context, r mapPutRequest) (typedmaps.PutResult, error) {
	if r.Entries.array == nil {
		return typedmaps.PutResult{}, newError(CodeBadRequest, `entries is missing: give a list such as [{"key":"a","value":{}}]`)
	}
	if !r.IfVersion.IsSet {
		return s.Put(ctx, r.Target, r.Entries.all())
	}
	if r.Entries.length != 1 {
		return typedmaps.PutResult{}, newError(CodeBadRequest, "if_version is for one key, and there are %d entries: send a request for each", r.Entries.length)
	}
	return s.PutIf(ctx, r.Target, slices.Collect(r.Entries.all())[0], r.IfVersion.Version)
}

// serveMapChanges writes changes until the client disconnects or the node ends. Nothing waits for a slow reader.
func (h *handler) serveMapChanges(w http.ResponseWriter, r *http.Request) error {
	var request typedmaps.ChangesRequest
	endTurn, err := h.receive(w, r, MaxBodyBytes, &request)
	if err != nil {
		return err
	}
	defer endTurn()
	if _, err := h.knownView(r.Context()); err != nil {
		return err
	}
	release, err := h.acquireStream(r.Context())
	if err != nil {
		return err
	}
	defer release()
	changes, err := h.maps.Changes(r.Context(), request)
	if err != nil {
		return mapError(err)
	}
	out := h.beginStream(w, typeLines)
	defer out.end()
	for change := range changes {
		if !out.write(typedmaps.Line(change)) || !out.flush() {
			break
		}
	}
	return nil
}

// mapError gives an error of package typedmaps its code.
func mapError(err error) error {
	for kind, code := range map[error]Code{
		typedmaps.ErrBadRequest:  CodeBadRequest,
		typedmaps.ErrUnknownMap:  CodeUnknownMap,
		typedmaps.ErrUnknownKey:  CodeUnknownKey,
		typedmaps.ErrUnconfirmed: CodeUnconfirmed,
		typedmaps.ErrConflict:    CodeConflict,
	} {
		if errors.Is(err, kind) {
			return &Error{Code: code, Message: messageOf(err)}
		}
	}
	return err
}

// logMapWrite logs a request if it writes. It logs neither keys nor values, and so only the code of an error.
func (h *handler) logMapWrite(request any, err error) {
	if err != nil {
		code := errorOf(err).Code
		if code == CodeConflict { // an ordinary result, without a write
			return
		}
		err = errors.New(string(code))
	}
	switch r := request.(type) {
	case mapPutRequest:
		h.logChange("map put", map[string]any{"map": fmt.Sprintf("%.200s", r.Map), "keys": r.Entries.length}, err)
	case typedmaps.DeleteRequest:
		h.logChange("map delete", map[string]any{"map": fmt.Sprintf("%.200s", r.Map)}, err)
	}
}

// privateClient is the private part of a Client: a typedstate.Client, and a typedmaps.Node.
type privateClient struct{ fieldClient }

// Post implements typedmaps.Poster.
func (c privateClient) Post(ctx context.Context, path string, request, response any) error {
	return c.client.post(ctx, path, request, response)
}

// MapChanges implements typedmaps.Node.
func (c privateClient) MapChanges(ctx context.Context, request typedmaps.ChangesRequest) iter.Seq2[typedmaps.Change, error] {
	return requestLines[typedmaps.Change](ctx, c.client, http.MethodPost, "/v1/maps/changes", nil, request)
}
