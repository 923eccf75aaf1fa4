package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
	"github.com/hearsay-gossip/hearsay/internal/operate/topics"
	"github.com/hearsay-gossip/hearsay/topic"
)

// maxPublishBodyBytes has room for the largest message, even if JSON needs six bytes for each of its bytes.
const maxPublishBodyBytes = 8 * topic.MaxBytes

// timeoutHeader has the time for which a client waits for its answer.
const timeoutHeader = "Hearsay-Timeout"

// setTimeoutHeader adds the header to a request whose context has a deadline.
func setTimeoutHeader(request *http.Request) {
	if deadline, ok := request.Context().Deadline(); ok {
		request.Header.Set(timeoutHeader, fmt.Sprintf("%dms", max(time.Until(deadline).Milliseconds(), 1)))
	}
}

// topicConverter is a Converter that also knows the types of topics.
type topicConverter interface {
	Topic(name string) topics.Topic
}

func (h *handler) findTopic(name string) (topics.Topic, error) {
	if name == "" {
		return topics.Topic{}, newError(CodeBadRequest, "topic is missing: give a name, such as users/changed")
	}
	if schema, ok := h.Converter.(topicConverter); ok {
		return schema.Topic(name), nil
	}
	return topics.Plain(name), nil
}

// payloadForms has a payload in at most one of three forms.
type payloadForms struct {
	Text   *string         `json:"text,omitempty"`
	Base64 []byte          `json:"base64,omitempty"`
	JSON   json.RawMessage `json:"json,omitempty"`
}

func (p payloadForms) bytes() ([]byte, error) {
	switch {
	case p.Text == nil && p.JSON == nil:
		return p.Base64, nil
	case p.Text == nil && p.Base64 == nil:
		return p.JSON, nil
	case p.JSON == nil && p.Base64 == nil:
		return []byte(*p.Text), nil
	}
	return nil, newError(CodeBadRequest, "the payload has several forms: give one of text, base64 and json")
}

// publishRequest is the body of /v1/publish.
type publishRequest struct {
	Topic string `json:"topic"`
	payloadForms
	Wait duration `json:"wait,omitempty"`
	// clientTimeout is the value of timeoutHeader, or 0.
	clientTimeout time.Duration
}

const sizeRemedy = "publish a key by which subscribers fetch the data"

// value returns what the request publishes.
func (r *publishRequest) value(t topics.Topic) ([]byte, error) {
	payload, err := r.bytes()
	if err != nil {
		return nil, err
	}
	value, err := t.Encode(payload)
	switch {
	case errors.Is(err, messagejson.ErrTooLarge):
		return nil, newError(CodeTooLarge, "the encoded message exceeds the limit of %d bytes: %s", topic.MaxBytes, sizeRemedy)
	case err != nil:
		return nil, newError(CodeBadRequest, "%v", err)
	case len(value) > topic.MaxBytes:
		return nil, newError(CodeTooLarge, "the message has %d bytes, and the limit is %d: %s", len(value), topic.MaxBytes, sizeRemedy)
	}
	return value, nil
}

func (h *handler) publish(ctx context.Context, body *publishRequest) (any, error) {
	wait := time.Duration(body.Wait)
	if wait < 0 {
		return nil, newError(CodeBadRequest, "wait is %v: give a positive duration, or omit it", wait)
	}
	t, err := h.findTopic(body.Topic)
	if err != nil {
		return nil, err
	}
	value, err := body.value(t)
	if err != nil {
		return nil, err
	}
	if wait > 0 {
		release, err := h.acquireCommand(ctx)
		if err != nil {
			return nil, err
		}
		defer release()
	}
	err = h.publishValue(ctx, t, value, wait)
	if err == nil && wait == 0 { // after a wait, the subscribers have the message
		err = h.awaitAnnouncement(ctx, body.clientTimeout)
	}
	if err != nil || h.Logger.Enabled(ctx, slog.LevelDebug) { // messages may be frequent, large or secret
		h.logChange("publish", map[string]any{"topic": body.Topic, "bytes": len(value)}, err)
	}
	return empty{}, err
}

// awaitAnnouncement waits until all members know that the node publishes. Until then, its end would lose a message without a notice.
// It leaves a client half of its timeout, so that the client learns the cause of a failure.
func (h *handler) awaitAnnouncement(ctx context.Context, clientTimeout time.Duration) error {
	if clientTimeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, clientTimeout/2)
		defer cancel()
	}
	if topics.AwaitAdvertSpread(ctx, h.node, h.RequestTimeout) {
		return nil
	}
	return newError(CodeUnconfirmed, "the message is queued and may still arrive, but not all members have confirmed that this node "+
		"publishes, so its end could lose the message without a notice: hearsay doctor says whom it cannot reach")
}

func (h *handler) publishValue(ctx context.Context, t topics.Topic, value []byte, wait time.Duration) error {
	publisher, err := askLoop(ctx, h, func() (*topic.Publisher[[]byte], error) { return t.Publisher(h.node) })
	if err != nil {
		return err
	}
	if err := publisher.Publish(&value); err != nil || wait == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if err := publisher.Flush(ctx); err != nil {
		return newError(CodeUnconfirmed, "the message was published, but not all subscribers have confirmed it: %s", messageOf(err))
	}
	return nil
}

// Publish makes the node publish a message; see package topic. The payload is JSON if the node is an agent whose schema
// declares the topic, and otherwise any bytes.
//
// With a wait of 0, it returns when the node has queued the message. Otherwise the node waits up to that long until all
// live subscribers have queued it. If they have not, the error has CodeUnconfirmed, and the message may still arrive.
//
// Without a wait, a process's first messages also wait until all members know that it publishes, because subscribers would otherwise
// get no notice if it ended. For as long as they do not, the error has CodeUnconfirmed too.
func (c *Client) Publish(ctx context.Context, topic string, payload []byte, wait time.Duration) error {
	body := publishRequest{Topic: topic, payloadForms: payloadForms{Base64: payload}, Wait: duration(wait)}
	return c.post(ctx, "/v1/publish", body, nil)
}
