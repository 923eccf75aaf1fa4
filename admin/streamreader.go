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
)

// ErrDisconnected: a stream closed before its end. For events, the end is an Ended event; streams of changes and
// messages have none. Either the reader was too slow or the server stopped.
var ErrDisconnected = errors.New("admin: the stream was interrupted")

// readLines is requestLines for a GET request.
func readLines[T any](ctx context.Context, c *Client, path string, query url.Values) iter.Seq2[T, error] {
	return requestLines[T](ctx, c, http.MethodGet, path, query, nil)
}

// requestLines sends a request when its loop begins, and yields the lines of the answer. An error ends the loop.
func requestLines[T any](ctx context.Context, c *Client, method, path string, query url.Values, body any) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		answer, err := c.send(ctx, method, path, query, body)
		if err != nil {
			var none T
			yield(none, err)
			return
		}
		defer answer.Body.Close()
		decodeLines[T](ctx, c, path, answer.Body)(yield)
	}
}

// decodeLines is the reader of all streams. An error ends the loop. It matches ErrDisconnected if the connection fails,
// or the stream ends within a line.
func decodeLines[T any](ctx context.Context, c *Client, path string, stream io.Reader) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		lines := bufio.NewScanner(stream)
		lines.Buffer(nil, maxAnswerBytes)
		lines.Split(scanWholeLines)
		for lines.Scan() {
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

// scanWholeLines is bufio.ScanLines, except that the last line needs its line break, too.
func scanWholeLines(data []byte, atEOF bool) (advance int, line []byte, err error) {
	advance, line, err = bufio.ScanLines(data, false)
	if atEOF && advance == 0 && len(data) > 0 {
		return 0, nil, io.ErrUnexpectedEOF
	}
	return advance, line, err
}
