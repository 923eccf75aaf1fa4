package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
)

// serveEvents writes the events of the node, one JSON object per line, until
// the client disconnects or the node ends. Each reader has its own buffer,
// which drops the oldest events if the reader is slow. Changes of members are combined instead.
func (h *handler) serveEvents(w http.ResponseWriter, r *http.Request) error {
	isListed, err := boolParameter(r, "members")
	if err != nil {
		return err
	}
	release, err := h.acquireStream(r.Context())
	if err != nil {
		return err
	}
	defer release()
	out := h.beginStream(w, typeLines)
	defer out.end()
	if r.Method != http.MethodHead {
		h.writeEvents(r.Context(), out, isListed)
	}
	return nil
}

func (h *handler) writeEvents(ctx context.Context, out stream, isListed bool) {
	// If the node has stopped, ctx does not stop the stream: a server that stops
	// with its node still sends the last events.
	reading, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		if h.node.Err() == nil {
			cancel()
		}
	})()
	encoder := json.NewEncoder(out)
	writeEvent := func(event Event) bool { return encoder.Encode(event) == nil && out.flush() }
	if isListed && h.node.View().Freshness == hearsay.FreshnessPending {
		out.flush() // the header tells the client why no line comes
	}
	for event := range changes.Events(reading, h.node, h.EventBuffer, isListed) {
		if !writeEvent(Event{At: timeOf(event, time.Now()), Event: event}) {
			return
		}
	}
	if reading.Err() == nil {
		<-h.node.Done()
		writeEvent(Event{At: time.Now(), Event: Ended{Reason: fmt.Sprint(h.node.Err())}})
	}
}
