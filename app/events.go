package app

import (
	"context"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// This file serves server-sent events. A stream has no end of its own, so it would hold up the member's stop, and a client that does not
// read would hold up its handler for ever.

// eventTimeout is how long the write of one event may take.
const eventTimeout = 3 * time.Second

// Event is a server-sent event. The zero Event is sent as a comment, which clients ignore, and which keeps a proxy from closing an idle
// stream.
type Event struct {
	// ID comes back in the header Last-Event-ID when a browser reconnects. It is optional, and its line breaks are dropped.
	ID string
	// Data is the text of the event, which may have several lines.
	Data string
}

// ServeEvents answers a request with a stream of server-sent events, which lasts until follow returns. The context of follow ends when
// the client goes, a send fails, or the member begins to stop. A browser then reconnects, and the load balancer picks another member.
//
// send writes an event at once, and fails if the client takes more than 3 s for it. It is not safe for concurrent use. An error of follow
// is logged. A member that is not ready sends an empty stream, because a browser does not reconnect after the status of an error.
func ServeEvents(
	node hearsay.AnyNode, w http.ResponseWriter, r *http.Request, follow func(ctx context.Context, send func(Event) error) error,
) {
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
		return // the drain may be over, and would then never cancel ctx
	}
	write := func(text string) error {
		err := writeInTime(w, text)
		if err != nil {
			cancel()
		}
		return err
	}
	err := write("") // the client gets the header, however long the first event takes
	if err == nil {
		err = follow(ctx, func(e Event) error { return write(e.encode()) })
	}
	if err != nil && ctx.Err() == nil {
		node.Logger().Info("stream ended", "path", r.URL.Path, "error", err)
	}
}

// writeInTime uses a deadline, because no context interrupts a write.
func writeInTime(w http.ResponseWriter, text string) error {
	stream := http.NewResponseController(w)
	_ = stream.SetWriteDeadline(time.Now().Add(eventTimeout)) // if the connection has failed, so does Flush
	defer func() { _ = stream.SetWriteDeadline(time.Time{}) }()
	if _, err := io.WriteString(w, text); err != nil {
		return err
	}
	return stream.Flush()
}

// A line break in a field would let its text begin another field or event.
var (
	idEncoder   = strings.NewReplacer("\r", "", "\n", "")
	dataEncoder = strings.NewReplacer("\r\n", "\ndata: ", "\r", "\ndata: ", "\n", "\ndata: ")
)

func (e Event) encode() string {
	if e == (Event{}) {
		return ":\n\n"
	}
	text := "data: " + dataEncoder.Replace(e.Data) + "\n\n"
	if e.ID != "" {
		text = "id: " + idEncoder.Replace(e.ID) + "\n" + text
	}
	return text
}
