package admin

import (
	"context"
	"iter"
	"net/http"
	"net/url"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
)

// writeChanges writes the present entries, and then each key that has changed, until the client disconnects or the store
// ends. Little waits for a slow reader, which skips to the latest state of a key.
func (h *handler) writeChanges(r *http.Request, out stream) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	prefix := r.URL.Query().Get("prefix")
	values := channelOf(ctx, h.kv.Values.WithPrefix(prefix).Batches(ctx, nil))
	counters := channelOf(ctx, h.kv.Counters.WithPrefix(prefix).Batches(ctx, nil))
	watch := kvWatch{out: out, isValue: make(map[string]bool), sums: make(map[string]int64)}
	isOpen := watch.sendValues(<-values) && watch.sendCounters(<-counters) && out.writeLine(KVChange{Complete: true})
	var freshness <-chan hearsay.Freshness
	if r.URL.Query().Get("freshness") == "true" { // other readers take each line for a key
		freshness = h.followFreshness(ctx)
	}
	for isOpen && out.flush() {
		select {
		case batch := <-values:
			isOpen = watch.sendValues(batch)
		case batch := <-counters:
			isOpen = watch.sendCounters(batch)
		case next := <-freshness:
			isOpen = out.writeLine(kvStreamLine{Freshness: next.String()})
		}
	}
}

// kvStreamLine is a line of /v1/kv/changes: a change, or only the freshness.
type kvStreamLine struct {
	kvLine
	Freshness string `json:"freshness,omitempty"`
}

// followFreshness sends the freshness of a view that is no longer pending, and then each new one, until ctx is done.
func (h *handler) followFreshness(ctx context.Context) <-chan hearsay.Freshness {
	c := make(chan hearsay.Freshness)
	go func() {
		last := hearsay.FreshnessPending
		for view := range h.node.Views(ctx) {
			if view.Freshness == last {
				continue
			}
			last = view.Freshness
			select {
			case c <- last:
			case <-ctx.Done():
			}
		}
	}()
	return c
}

// channelOf passes on batches until they or ctx end. After that, and only then, the channel yields nil.
func channelOf[T any](ctx context.Context, batches iter.Seq[[]T]) <-chan []T {
	c := make(chan []T)
	go func() {
		defer close(c)
		for batch := range batches {
			if batch == nil {
				batch = []T{}
			}
			select {
			case c <- batch:
			case <-ctx.Done():
			}
		}
	}()
	return c
}

// kvWatch combines the changes of values and of counters into those of keys: a value hides a counter. It reads nothing but
// the batches, because these report only how the state differs from the earlier batches.
type kvWatch struct {
	out     stream
	isValue map[string]bool
	sums    map[string]int64
}

// sendValues and sendCounters report whether the stream goes on.
func (w *kvWatch) sendValues(batch []clusterstate.Change[string, *kvv1.Value]) bool {
	for _, c := range batch {
		var change KVChange
		if c.Removed {
			delete(w.isValue, c.Key)
			change = w.counterOf(c.Key)
		} else {
			w.isValue[c.Key], change.Entry = true, valueEntry(c.Key, c.Value)
		}
		if !w.out.writeLine(change) {
			return false
		}
	}
	return batch != nil
}

func (w *kvWatch) sendCounters(batch []clusterstate.Change[string, int64]) bool {
	for _, c := range batch {
		w.sums[c.Key] = c.Value
		if c.Removed {
			delete(w.sums, c.Key)
		}
		if !w.isValue[c.Key] && !w.out.writeLine(w.counterOf(c.Key)) {
			return false
		}
	}
	return batch != nil
}

// counterOf returns the state of a key without a value.
func (w *kvWatch) counterOf(key string) KVChange {
	if sum, exists := w.sums[key]; exists {
		return KVChange{Entry: counterEntry(key, sum)}
	}
	return KVChange{Entry: KVEntry{Key: key}, Removed: true}
}

// KVChanges returns an iterator over the keys that begin with a prefix: first the present ones, then a change with
// Complete, and then each key that changes or expires. A slow reader skips to the latest state of a key.
//
// The loop stops when ctx is done, or with an error. That is ErrDisconnected if the node has stopped the stream.
func (c *Client) KVChanges(ctx context.Context, prefix string) iter.Seq2[KVChange, error] {
	return func(yield func(KVChange, error) bool) {
		err := c.readChanges(ctx, prefix, yield)
		if err != nil && ctx.Err() == nil {
			yield(KVChange{}, err)
		}
	}
}

// readChanges yields the changes of one stream. It returns nil only if the loop has ended it.
func (c *Client) readChanges(ctx context.Context, prefix string, yield func(KVChange, error) bool) error {
	query := url.Values{"prefix": {prefix}, "freshness": {"true"}}
	for line, err := range readLines[kvStreamLine](ctx, c, "/v1/kv/changes", query) {
		switch {
		case err != nil:
			return err
		case line.Freshness != "":
			c.reportFreshness(line.Freshness)
		case !yield(line.change(), nil):
			return nil
		}
	}
	return ErrDisconnected
}
