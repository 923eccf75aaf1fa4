package admin

import "net/http"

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
