package apptest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/hearsay-gossip/hearsay/sim"
)

// This file gives the test's requests to the members. The test's goroutine cannot wait, so it lets time pass instead.

// sendBuffer is how much of a response a server holds back without a Flush, in bytes.
const sendBuffer = 4096

var errStreamClosed = errors.New("apptest: the client has closed the stream")

// Do gives a request to the handler of a member, and lets time pass until it has returned. The request comes from outside the
// cluster, so it also reaches a member that is cut off. If the member is down, has closed its port in a stop, or cancels the request or ends
// before it has answered, the status is 502, as from a load balancer. Call Do from the test's own goroutine.
//
// Do returns a stream only when it has ended. To read it meanwhile, use [Cluster.Stream].
func (c *Cluster) Do(id string, request *http.Request) *httptest.ResponseRecorder {
	c.t.Helper()
	recorder := httptest.NewRecorder()
	call := c.serve(id, recorder, request)
	err := c.Until(call.isOver, patience)
	if failure, isFailure := errors.AsType[*sim.Failure](err); isFailure {
		c.t.Fatalf("%s %s at %s: %v", request.Method, request.URL, id, failure)
	} else if err != nil {
		c.t.Fatalf("%s %s at %s has not returned (use Cluster.Stream for a stream): %v", request.Method, request.URL, id, err)
	}
	if !call.hasReturned {
		return badGateway(id)
	}
	return recorder
}

// Stream is [Cluster.Do] for a response that arrives while its handler runs, such as server-sent events. It returns when the handler
// has flushed the headers, or has returned.
//
// A read of the body lets time pass until the handler has flushed more, so read only in the test's own goroutine. It fails with
// io.EOF when the handler has returned, with io.ErrUnexpectedEOF if it or the member has broken off, and with
// [sim.ErrConditionNotMet] after five minutes of silence. Closing the body ends the context of the request.
func (c *Cluster) Stream(id string, request *http.Request) *http.Response {
	c.t.Helper()
	ctx, cancel := context.WithCancel(request.Context())
	s := &stream{cluster: c.Cluster, client: request.Context(), recorder: httptest.NewRecorder(), cancel: cancel}
	s.call = c.serve(id, s, request.WithContext(ctx))
	if err := c.Until(func() bool { return s.hasSentHeaders || s.call.isOver() }, patience); err != nil {
		c.t.Fatalf("%s %s at %s has not flushed its headers: %v", request.Method, request.URL, id, err)
	}
	if !s.hasSentHeaders && !s.call.hasReturned {
		cancel()
		return badGateway(id).Result()
	}
	response := s.recorder.Result()
	response.Request, response.Body = request, s
	return response
}

// handlerCall is one request in one process of a member.
type handlerCall struct {
	// isConnected reports whether that process still runs, and its stop has not broken the connection.
	isConnected func() bool
	// isBroken is true if the port was closed, or the handler has aborted the connection.
	isBroken bool
	// hasReturned is true if the handler has returned while it was connected.
	hasReturned bool
}

func (h *handlerCall) isOver() bool { return h.hasReturned || h.isBroken || !h.isConnected() }

// serve starts the handler of a member. It begins when time next passes.
func (c *Cluster) serve(id string, w http.ResponseWriter, request *http.Request) *handlerCall {
	c.t.Helper()
	server := c.servers[id]
	if server == nil {
		c.t.Fatalf("apptest: %q is no member whose start function has returned a handler; the members are %v", id, c.Nodes())
	}
	call := &handlerCall{isConnected: func() bool { return server.node.Running() && c.servers[id] == server && !server.isAborted }}
	server.node.Go(func() {
		if server.isClosed {
			call.isBroken = true
			return
		}
		defer func() {
			if cause := recover(); cause == http.ErrAbortHandler {
				call.isBroken = true
			} else if cause != nil {
				panic(cause)
			}
		}()
		// As from a real server. A sharded service checks the server's handler.
		ctx := context.WithValue(request.Context(), http.ServerContextKey, &http.Server{Handler: server})
		server.ServeHTTP(w, request.WithContext(ctx))
		call.hasReturned = call.isConnected()
	})
	return call
}

func badGateway(id string) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	http.Error(response, id+" is down", http.StatusBadGateway)
	return response
}

// stream is the connection of Cluster.Stream: an http.ResponseWriter for the handler, and the body of the response for the test.
type stream struct {
	cluster *sim.Cluster
	call    *handlerCall
	// client is the context that the test has given the request.
	client context.Context
	// recorder has the headers, and the part of the body that is not sent yet.
	recorder *httptest.ResponseRecorder
	// hasSentHeaders is true from the first Flush on.
	hasSentHeaders bool
	// sent has what the test has yet to read.
	sent bytes.Buffer
	// cancel ends the context of the request.
	cancel context.CancelFunc
	// isClosed is true once the test has closed the body.
	isClosed bool
}

// Header implements http.ResponseWriter.
func (s *stream) Header() http.Header { return s.recorder.Header() }

// WriteHeader implements http.ResponseWriter.
func (s *stream) WriteHeader(status int) { s.recorder.WriteHeader(status) }

// Write implements http.ResponseWriter.
func (s *stream) Write(data []byte) (int, error) {
	if s.isClosed {
		return 0, errStreamClosed
	}
	n, err := s.recorder.Write(data)
	if s.recorder.Body.Len() > sendBuffer {
		s.Flush()
	}
	return n, err
}

// Flush implements http.Flusher.
func (s *stream) Flush() {
	if s.call.isConnected() { // deferred functions also run after a crash
		s.send()
	}
}

// SetWriteDeadline lets http.ResponseController accept a deadline. It has no effect, because no write waits.
func (*stream) SetWriteDeadline(time.Time) error { return nil }

func (s *stream) send() {
	s.recorder.Flush()
	s.hasSentHeaders = true
	s.sent.Write(s.recorder.Body.Bytes())
	s.recorder.Body.Reset()
}

// Read implements io.Reader.
func (s *stream) Read(data []byte) (int, error) {
	if s.isClosed {
		return 0, errStreamClosed
	}
	if err := s.cluster.Until(func() bool { return s.sent.Len() > 0 || s.call.isOver() }, patience); err != nil {
		return 0, fmt.Errorf("apptest: waiting for the stream: %w", err)
	}
	if err := s.client.Err(); err != nil {
		return 0, err
	}
	if s.call.hasReturned {
		s.send()
	} else if s.sent.Len() == 0 {
		return 0, io.ErrUnexpectedEOF
	}
	return s.sent.Read(data)
}

// Close implements io.Closer.
func (s *stream) Close() error {
	s.isClosed = true
	s.cancel()
	return nil
}
