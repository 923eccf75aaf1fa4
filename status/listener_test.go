package status

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// openConnection is the client's end of a connection to a server.
type openConnection struct {
	*testing.T
	net.Conn
	answers *bufio.Reader
}

// serveFor serves a handler on a port and returns a function that connects to it.
func serveFor(t *testing.T, handler http.HandlerFunc) (connect func() *openConnection) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- Serve(ctx, listener, handler) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return func() *openConnection {
		conn, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return &openConnection{t, conn, bufio.NewReader(conn)}
	}
}

func (c *openConnection) request() {
	c.Helper()
	if _, err := io.WriteString(c, "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
		c.Fatal(err)
	}
}

func (c *openConnection) readAnswer() {
	c.Helper()
	_ = c.SetReadDeadline(time.Now().Add(20 * time.Second))
	answer, err := http.ReadResponse(c.answers, nil)
	if err != nil {
		c.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, answer.Body); err != nil {
		c.Fatal(err)
	}
}

// The test sets the states itself. A server does that after the client has its answer, in any order.
func TestLongestIdleConnectionIsClosedForNewOne(t *testing.T) {
	inner, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener := newLimitedListener(inner)
	defer listener.Close()
	accept := func() net.Conn {
		client, err := net.Dial("tcp", inner.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		conn, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
	var idle []net.Conn
	for range maxConnections {
		idle = append(idle, accept())
	}
	listener.setState(idle[0], http.StateActive) // the second connection has now been idle for longer
	listener.setState(idle[0], http.StateIdle)
	accept()
	for i, conn := range idle {
		if isClosed := errors.Is(conn.SetDeadline(time.Time{}), net.ErrClosed); isClosed != (i == 1) {
			t.Errorf("connection %d is closed: %v", i, isClosed)
		}
	}
}

func TestConnectionWaitsWhileAllOthersHaveRequests(t *testing.T) {
	started, finish := make(chan struct{}), make(chan struct{})
	connect := serveFor(t, func(http.ResponseWriter, *http.Request) { started <- struct{}{}; <-finish })
	var busy []*openConnection
	for range maxConnections {
		c := connect()
		c.request()
		<-started
		busy = append(busy, c)
	}
	c := connect()
	c.request()
	select {
	case <-started:
		t.Error("a connection above the limit is served")
	case <-time.After(20 * time.Millisecond):
	}
	finish <- struct{}{}
	<-started
	close(finish)
	c.readAnswer()
	for _, c := range busy {
		c.readAnswer()
	}
}
