package admin

import (
	"encoding/json"
	"net/http"
)

// typeLines is the content type of an answer with one JSON object in each line.
const typeLines = "application/x-ndjson"

// stream writes each answer whose length is not known at its start. The client has RequestTimeout to accept each part.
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

// Write implements io.Writer.
func (s stream) Write(part []byte) (int, error) {
	s.h.setWriteDeadline(s.w)
	return s.w.Write(part)
}

// write, writeLine and flush report whether the client is still there.
func (s stream) write(part []byte) bool {
	_, err := s.Write(part)
	return err == nil
}

func (s stream) writeLine(document any) bool { return s.write(append(mustEncode(document), '\n')) }

func (s stream) flush() bool {
	s.h.setWriteDeadline(s.w)
	return http.NewResponseController(s.w).Flush() == nil
}

// end gives the client time for the end of the answer, which may come long after the last line.
func (s stream) end() { s.h.setWriteDeadline(s.w) }

func mustEncode(document any) []byte {
	text, err := json.Marshal(document)
	if err != nil {
		panic("BUG: the answer cannot be encoded: " + err.Error())
	}
	return text
}
