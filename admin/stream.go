package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// typeLines is the content type of an answer with one JSON object in each line.
const typeLines = "application/x-ndjson"

// stream is an answer whose length is not known at its start. The client has RequestTimeout to accept each part.
type stream struct {
	h *handler
	w http.ResponseWriter
}

func (h *handler) beginStream(w http.ResponseWriter, contentType string) stream {
	header := w.Header()
	header.Set("Content-Type", contentType)
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Connection", "close") // the write deadline must not affect a later request
	return stream{h, w}
}

// write, writeLine and flush report whether the client is still there.
func (s stream) write(part []byte) bool {
	s.h.setWriteDeadline(s.w)
	_, err := s.w.Write(part)
	return err == nil
}

func (s stream) writeLine(document any) bool { return s.write(append(mustEncode(document), '\n')) }

func (s stream) flush() bool { return http.NewResponseController(s.w).Flush() == nil }

// serveEvents writes the events of the node, one JSON object per line, until
// the client disconnects or the node ends. Each reader has its own buffer,
// which drops the oldest events if the reader is slow.
func (h *handler) serveEvents(w http.ResponseWriter, r *http.Request) error {
	release, err := h.acquireStream()
	if err != nil {
		return err
	}
	defer release()
	if h.beginStream(w, typeLines); r.Method != http.MethodHead {
		h.writeEvents(r.Context(), w)
	}
	return nil
}

func (h *handler) writeEvents(ctx context.Context, w http.ResponseWriter) {
	// If the node has ended, ctx does not stop the stream: a server that stops
	// with its node still sends the last events.
	reading, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		if h.node.Err() == nil {
			cancel()
		}
	})()
	control, encoder := http.NewResponseController(w), json.NewEncoder(w)
	writeEvent := func(event Event) bool {
		h.setWriteDeadline(w)
		return encoder.Encode(event) == nil && control.Flush() == nil
	}
	for event := range h.node.Events(reading, h.EventBuffer) {
		if !writeEvent(Event{At: timeOf(event, time.Now()), Event: event}) {
			return
		}
	}
	if reading.Err() == nil {
		<-h.node.Done()
		writeEvent(Event{At: time.Now(), Event: Ended{Reason: fmt.Sprint(h.node.Err())}})
	}
}
