package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay"
	pb "github.com/hearsay-gossip/hearsay/examples/chat/gen"
)

// This file writes server-sent events, and ends their stream when the member stops.

// streamEvents begins a stream, and calls follow with a context that ends when the client goes or the member drains.
func streamEvents(node hearsay.AnyNode, w http.ResponseWriter, r *http.Request, follow func(context.Context) error) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	remove := node.OnDrain(func(context.Context) error {
		cancel()
		return nil
	})
	defer remove()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	if hearsay.Ready(node) != nil {
		return // the drain may be over; a browser reconnects after an empty stream, but not after an error status
	}
	if err := follow(ctx); err != nil {
		node.Logger().Info("stream ended", "path", r.URL.Path, "error", err)
	}
}

// writeEvents sends each line as an event. Without lines it sends a comment, which keeps proxies from closing an idle stream.
func writeEvents(w http.ResponseWriter, lines []pb.Line) error {
	// No context interrupts a write, so only a deadline ends the stream of a client that does not read.
	stream := http.NewResponseController(w)
	_ = stream.SetWriteDeadline(time.Now().Add(3 * time.Second)) // if the connection has failed, so does Flush
	defer func() { _ = stream.SetWriteDeadline(time.Time{}) }()
	if len(lines) == 0 {
		fmt.Fprint(w, ":\n\n")
	}
	for _, line := range lines {
		data, err := json.Marshal(map[string]string{"user": line.User, "text": line.Text}) // JSON has no line breaks
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "id: %d\ndata: %s\n\n", line.Number, data)
	}
	return stream.Flush()
}
