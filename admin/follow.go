package admin

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"

	"github.com/hearsay-gossip/hearsay"
)

// ErrDisconnected: an event stream closed without an Ended event, or a stream of key changes or messages closed.
// Either the reader was too slow or the server stopped.
var ErrDisconnected = errors.New("admin: the stream of events was interrupted")

// Events returns an iterator over the events of the node, like Node.Events. The
// first event is a full TopologyUpdated, and another one follows each Lagged.
// Each TopologyUpdated has the complete View. A MemberChanged reports each change
// of a member with its roles and labels.
//
// The loop stops when ctx is done. If the node has stopped, the last event is Ended. An
// error comes with a zero Event and ends the loop.
func (c *Client) Events(ctx context.Context) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		err := c.readStream(ctx, yield)
		if err != nil && ctx.Err() == nil {
			yield(Event{}, err)
		}
	}
}

func (c *Client) readStream(ctx context.Context, yield func(Event, error) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answer, err := c.send(ctx, http.MethodGet, "/v1/events", nil, nil)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	return readEvents(answer.Body, func(e Event) bool { return yield(e, nil) })
}

// readEvents calls yield with each event of a stream. It completes the views.
func readEvents(stream io.Reader, yield func(Event) bool) error {
	lines := bufio.NewScanner(stream)
	lines.Buffer(nil, maxAnswerBytes)
	var views hearsay.ViewBuilder
	for lines.Scan() {
		var e Event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			return fmt.Errorf("admin: invalid event: %w", err)
		}
		if update, ok := e.Event.(hearsay.TopologyUpdated); ok {
			if update.View = views.Apply(update); update.View == nil {
				return errors.New("admin: the stream does not begin with a full topology update")
			}
			e.Event = update
		}
		if !yield(e) {
			return nil
		}
		if _, isEnd := e.Event.(Ended); isEnd {
			return nil
		}
	}
	return errors.Join(ErrDisconnected, lines.Err())
}

// readLines returns an iterator over the lines of an answer. An error ends the loop.
func readLines[T any](ctx context.Context, c *Client, path string, query url.Values) iter.Seq2[T, error] {
	return requestLines[T](ctx, c, http.MethodGet, path, query, nil)
}

// requestLines is readLines for any request.
func requestLines[T any](ctx context.Context, c *Client, method, path string, query url.Values, body any) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		answer, err := c.send(ctx, method, path, query, body)
		if err != nil {
			yield(none, err)
			return
		}
		defer answer.Body.Close()
		lines := bufio.NewScanner(answer.Body)
		lines.Buffer(nil, maxAnswerBytes)
		for lines.Scan() && lines.Err() == nil { // after an error, the line may be a part of one
			var line T
			if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
				yield(none, fmt.Errorf("admin: invalid response from %s to %s: %w", c.address, path, err))
				return
			}
			if !yield(line, nil) {
				return
			}
		}
		if err := lines.Err(); err != nil {
			yield(none, errors.Join(ErrDisconnected, c.connectionError(ctx, err)))
		}
	}
}
