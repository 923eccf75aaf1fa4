package admin

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"net/url"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/state"
)

// loadedKV returns the values and counters, if the node has those of the cluster. Before that, a key that is missing
// here may exist.
func (h *handler) loadedKV(ctx context.Context) (*kvv1.KVState, error) {
	switch {
	case h.ClusterState == nil:
		return nil, newError(CodeNoKV, "this node serves no cluster state: start the agent with -kv, or in a Go program pass the store to the admin API")
	case h.node.Err() != nil:
		return nil, h.node.Err()
	case !h.ClusterState.IsLoaded(), h.node.View().Freshness == hearsay.FreshnessPending:
		return nil, newError(CodeNotLoaded, "the node has not loaded the cluster state yet: %s", h.whyNotYet(ctx))
	}
	return h.kv, nil
}

var errOnlyRead = errors.New("the update only reads")

// atOneInstant calls a function with handles that do not change. It takes no lock.
func atOneInstant(kv *kvv1.KVState, read func(*kvv1.KVState)) {
	_ = kv.Update(func(tx *kvv1.KVState) error { read(tx); return errOnlyRead })
}

// valueEntry omits an expiry that JSON cannot represent. Any member can write one.
func valueEntry(key string, value *kvv1.Value) KVEntry {
	e := KVEntry{Key: key, Value: value.Data}
	if e.Value == nil {
		e.Value = []byte{}
	}
	if value.ExpiresAt.IsValid() {
		e.ExpiresAt = value.ExpiresAt.Time()
	}
	return e
}

func counterEntry(key string, sum int64) KVEntry { return KVEntry{Key: key, Counter: &sum} }

// entryOf returns the value of a key, or else its counter.
func entryOf(kv *kvv1.KVState, key string) (e KVEntry, exists bool) {
	if value, ok := kv.Values.Get(key); ok {
		return valueEntry(key, value), true
	}
	return counterEntry(key, kv.Counters.Get(key)), kv.Counters.Has(key)
}

// entriesOf returns the result of entryOf for each key that begins with a prefix, sorted by key.
func entriesOf(kv *kvv1.KVState, prefix string) iter.Seq[KVEntry] {
	return func(yield func(KVEntry) bool) {
		nextCounter, stop := iter.Pull2(kv.Counters.WithPrefix(prefix).All())
		defer stop()
		counter, sum, hasCounter := nextCounter()
		for key, value := range kv.Values.WithPrefix(prefix).All() {
			for ; hasCounter && counter <= key; counter, sum, hasCounter = nextCounter() {
				if counter < key && !yield(counterEntry(counter, sum)) {
					return
				}
			}
			if !yield(valueEntry(key, value)) {
				return
			}
		}
		for hasCounter && yield(counterEntry(counter, sum)) {
			counter, sum, hasCounter = nextCounter()
		}
	}
}

// serveKV answers with one key, or with a list.
func (h *handler) serveKV(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	if query.Has("key") && (query.Has("prefix") || query.Get("key") == "") {
		return newError(CodeBadRequest, "give either a key that is not empty, or a prefix")
	}
	kv, err := h.loadedKV(r.Context())
	if err != nil {
		return err
	}
	atOneInstant(kv, func(kv *kvv1.KVState) {
		if !query.Has("key") {
			h.writeList(w, entriesOf(kv, query.Get("prefix")))
		} else if e, exists := entryOf(kv, query.Get("key")); exists {
			h.write(w, http.StatusOK, e)
		} else {
			err = newError(CodeUnknownKey, "there is no key %q", e.Key)
		}
	})
	return err
}

// writeList writes a kvList entry by entry, so that a request does not copy the whole state.
func (h *handler) writeList(w http.ResponseWriter, entries iter.Seq[KVEntry]) {
	out, separator := h.beginStream(w, "application/json"), "\n  "
	out.write([]byte(`{"entries": [`))
	for e := range entries {
		if !out.write(append([]byte(separator), mustEncode(e)...)) {
			return
		}
		separator = ",\n  "
	}
	out.write([]byte("\n]}\n"))
}

// kvList is the answer of GET /v1/kv without a key.
type kvList struct {
	Entries []KVEntry `json:"entries"`
}

// kvLines returns the endpoint for a function that writes lines about the loaded state. It counts for MaxStreams.
func kvLines(write func(h *handler, r *http.Request, out stream), parameters ...string) endpoint {
	return endpoint{parameters: parameters, serve: func(h *handler, w http.ResponseWriter, r *http.Request) error {
		if _, err := boolParameter(r, "freshness"); err != nil {
			return err
		}
		if _, err := h.loadedKV(r.Context()); err != nil {
			return err
		}
		release, err := h.acquireStream(r.Context())
		if err != nil {
			return err
		}
		defer release()
		if out := h.beginStream(w, typeLines); r.Method != http.MethodHead {
			write(h, r, out)
			out.end()
		}
		return nil
	}}
}

// The ID of the message hearsay.kv.v1.KV, and the numbers of its fields values and counters.
var (
	kvType   = state.TypeID("hearsay.kv.v1.KV")
	kvFields = []uint32{1, 2}
)

// The first and the last line of an export, by which clusterstate.Store.Import notices that lines are missing.
type (
	kvExportHeader struct {
		Version int `json:"hearsay_export"`
	}
	kvExportTrailer struct {
		Entries int `json:"total_entries"`
	}
)

// writeExport writes the values, the counters, and then all other entries as they are.
func (h *handler) writeExport(_ *http.Request, out stream) {
	if !out.writeLine(kvExportHeader{Version: 1}) {
		return
	}
	entries := 0 // also those that fail, so that the trailer never vouches for a part
	atOneInstant(h.kv, func(kv *kvv1.KVState) {
		for key, value := range kv.Values.All() {
			entries++
			if !out.writeLine(valueEntry(key, value)) {
				return
			}
		}
		for key, sum := range kv.Counters.All() {
			entries++
			if !out.writeLine(counterEntry(key, sum)) {
				return
			}
		}
	})
	for e := range h.ClusterState.Export() {
		if e.Type == kvType && slices.Contains(kvFields, e.Field) {
			continue
		}
		entries++
		if !out.writeLine(e) {
			return
		}
	}
	out.writeLine(kvExportTrailer{Entries: entries})
}

// GetKV returns the value or counter of a key. If there is none, the error has CodeUnknownKey.
//
// Like all methods for cluster state, it fails with CodeNotLoaded while the node loads the state, with CodeNoKV if the node
// serves none.
func (c *Client) GetKV(ctx context.Context, key string) (KVEntry, error) {
	var e KVEntry
	err := c.get(ctx, "/v1/kv", url.Values{"key": {key}}, &e)
	return e, err
}

// ListKV returns a snapshot of the entries whose keys begin with a prefix, sorted by key.
func (c *Client) ListKV(ctx context.Context, prefix string) ([]KVEntry, error) {
	var list kvList
	err := c.get(ctx, "/v1/kv", url.Values{"prefix": {prefix}}, &list)
	return list.Entries, err
}

// ExportKV returns an iterator over all cluster state, as JSON objects. The values come first and then the counters, each as
// a KVEntry. The entries of all other types follow, each as a clusterstate.RawEntry. A header precedes them, and a last object
// has their number. An error ends the loop, and means that the export is incomplete.
func (c *Client) ExportKV(ctx context.Context) iter.Seq2[json.RawMessage, error] {
	return readLines[json.RawMessage](ctx, c, "/v1/kv/export", nil)
}
