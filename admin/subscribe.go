package admin

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/operate/topics"
)

// TopicMessage is an element of the stream of Client.Subscribe. Its JSON is that of the API.
type TopicMessage struct {
	// Missed marks a notice: the reader may have missed messages that were published up to now. The other fields are
	// then empty.
	Missed bool
	// Sender is the ID of the member that has published the payload.
	Sender  string
	Payload []byte
	// IsJSON reports that the node knows the type of the topic, and has converted the payload to JSON.
	IsJSON bool
	// Decoded is the JSON of a typed message whose Payload is still encoded, by the description of a member. It is nil
	// for plain bytes, with IsJSON, and if no member has described the message.
	Decoded json.RawMessage
}

// topicLine is the JSON of a TopicMessage.
type topicLine struct {
	Missed bool   `json:"missed,omitempty"`
	Sender string `json:"sender,omitempty"`
	payloadForms
	Decoded json.RawMessage `json:"decoded,omitempty"`
}

// MarshalJSON returns a line of the stream. A payload that is neither JSON nor UTF-8 is in base64.
func (m TopicMessage) MarshalJSON() ([]byte, error) {
	line := topicLine{Missed: m.Missed, Sender: m.Sender, Decoded: m.Decoded}
	switch {
	case m.Missed:
	case m.IsJSON && checkJSON(m.Payload) == nil:
		line.JSON = m.Payload
	case utf8.Valid(m.Payload):
		line.Text = new(string(m.Payload))
	default:
		line.Base64 = m.Payload
	}
	return json.Marshal(line)
}

// UnmarshalJSON decodes the result of MarshalJSON.
func (m *TopicMessage) UnmarshalJSON(data []byte) error {
	var line topicLine
	if err := json.Unmarshal(data, &line); err != nil {
		return err
	}
	payload, err := line.bytes()
	*m = TopicMessage{line.Missed, line.Sender, payload, line.JSON != nil, line.Decoded}
	return err
}

// subscribeRequest is the body of /v1/subscribe.
type subscribeRequest struct {
	Topic string `json:"topic"`
}

// serveSubscription writes messages until the client disconnects or the node ends. The only queue is that of the
// subscription, so a slow reader gets its notice.
func (h *handler) serveSubscription(w http.ResponseWriter, r *http.Request) error {
	var body subscribeRequest
	endTurn, err := h.receive(w, r, MaxBodyBytes, &body)
	if err != nil {
		return err
	}
	defer endTurn()
	t, err := h.findTopic(body.Topic)
	if err != nil {
		return err
	}
	release, err := h.acquireStream(r.Context())
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	messages, err := askLoop(ctx, h, func() (iter.Seq[topics.Message], error) { return t.FollowDecoded(ctx, h.node) })
	h.logChange("subscribe", body, err)
	if err != nil {
		return err
	}
	out := h.beginStream(w, typeLines)
	defer out.end()
	for m := range messages {
		if !out.writeLine(TopicMessage{m.Missed, m.Sender, m.Payload, t.IsTyped(), m.Decoded}) || !out.flush() {
			break
		}
	}
	return nil
}

// Subscribe returns an iterator over the messages of a topic; see package topic. The loop gets each message, or a later
// notice. It begins with a notice as soon as the node has subscribed, so a client that subscribes again needs no
// special case for the time between.
//
// The loop stops when ctx is done, or with an error. That matches ErrDisconnected, and follows a last notice, if the
// node has stopped or the loop has not read for Config.RequestTimeout.
func (c *Client) Subscribe(ctx context.Context, topic string) iter.Seq2[TopicMessage, error] {
	return func(yield func(TopicMessage, error) bool) {
		hasBegun, failure := false, ErrDisconnected
		for m, err := range requestLines[TopicMessage](ctx, c, http.MethodPost, "/v1/subscribe", nil, subscribeRequest{topic}) {
			if err != nil {
				failure = err
				break
			}
			hasBegun = true
			if !yield(m, nil) {
				return
			}
		}
		if ctx.Err() != nil || hasBegun && !yield(TopicMessage{Missed: true}, nil) {
			return
		}
		yield(TopicMessage{}, failure)
	}
}
