package livepage

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

// This file sends the feed to one page, as server-sent events: "overview" and "roster" when they change, then "frame" or "failure".

const (
	// figuresInterval is the longest time between two frames: the traffic changes all the time.
	figuresInterval = 2 * time.Second
	// writeTimeout is how long a viewer may accept no data.
	writeTimeout = 10 * time.Second
)

// failure is the event that takes the place of a frame while the node does not answer.
type failure struct {
	Reason string `json:"reason"`
	// Frame is the last known one, so that a page which is loaded now has it too. It is nil if the node has never answered.
	Frame *frame.Frame `json:"frame,omitempty"`
	// Age is that of the frame, in milliseconds.
	Age int64 `json:"age,omitempty"`
}

// failureAfter is frameAfter for a snapshot with a failure.
func (s snapshot) failureAfter(sent snapshot) failure {
	if s.frameVersion == 0 {
		return failure{Reason: s.failure}
	}
	last := s.frameAfter(sent)
	return failure{Reason: s.failure, Frame: &last, Age: time.Now().UnixMilli() - last.At}
}

// viewer is one open page.
type viewer struct {
	w http.ResponseWriter
	// sent is the snapshot of the last frame or failure.
	sent snapshot
	// sentAt is the time of the last frame or failure.
	sentAt time.Time
}

// sendEvents returns when the viewer disconnects.
func sendEvents(w http.ResponseWriter, r *http.Request, feed *feed) {
	w.Header().Set("Content-Type", "text/event-stream")
	ticker := time.NewTicker(frameInterval)
	defer ticker.Stop()
	v := viewer{w: w}
	for {
		s, err := feed.read(r.Context())
		if err != nil || v.update(s) != nil {
			return
		}
		select {
		case <-ticker.C:
		case <-r.Context().Done():
			return
		}
	}
}

// update sends what the viewer lacks of a snapshot.
func (v *viewer) update(s snapshot) error {
	var events []byte
	add := func(name string, data any) {
		events = fmt.Appendf(events, "event: %s\ndata: %s\n\n", name, encode(data))
	}
	if time.Since(v.sentAt) < figuresInterval && !s.differsFrom(v.sent) {
		return nil
	}
	if s.overview != v.sent.overview {
		add("overview", s.overview)
	}
	if s.roster != v.sent.roster {
		add("roster", s.roster)
	}
	if s.failure == "" {
		add("frame", s.frameAfter(v.sent))
	} else {
		add("failure", s.failureAfter(v.sent))
	}
	v.sent = s
	v.sentAt = time.Now()
	control := http.NewResponseController(v.w)
	_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // not all servers support it
	if _, err := v.w.Write(events); err != nil {
		return err
	}
	return control.Flush()
}

// encode returns the JSON for a page.
func encode(data any) []byte {
	text, err := json.Marshal(data)
	if err != nil {
		panic("BUG: an event of the page cannot be encoded: " + err.Error())
	}
	return showControls(text)
}

// escapeOrSpecial matches each escape in JSON, and each character that is not printable ASCII.
var escapeOrSpecial = regexp.MustCompile(`\\u[0-9a-f]{4}|\\.|[^ -~]`)

// showControls replaces the control characters in JSON, and the marks for the direction of text, by visible escapes. Members choose
// their IDs, zones and methods, and a U+202E in one of them would reverse the text that follows it in the page. Line feeds and tabs
// stay, since a page shows them as spaces.
func showControls(encoded []byte) []byte {
	return escapeOrSpecial.ReplaceAllFunc(encoded, func(found []byte) []byte {
		var character string
		_ = json.Unmarshal(fmt.Appendf(nil, `"%s"`, found), &character) // it is part of a valid string
		r, _ := utf8.DecodeRuneInString(character)
		if r == '\n' || r == '\t' || !unicode.In(r, unicode.Bidi_Control, unicode.Cc) {
			return found
		}
		return fmt.Appendf(nil, `\\u%04x`, r)
	})
}
