package httpserver

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

// withGrace returns Serve for testnode.Serve.
func withGrace(grace time.Duration) func(context.Context, net.Listener, http.Handler) error {
	return func(ctx context.Context, l net.Listener, h http.Handler) error {
		return Serve(ctx, l, h, grace, slog.Default())
	}
}

// openConnection is the client's end of a connection to a server.
type openConnection struct {
	*testing.T
	net.Conn
	answers *bufio.Reader
}

// connect opens a connection to a listener in memory.
func connect(t *testing.T, address string) *openConnection {
	t.Helper()
	conn, err := testnode.Network(t).DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &openConnection{t, conn, bufio.NewReader(conn)}
}

func (c *openConnection) request() {
	c.Helper()
	if _, err := io.WriteString(c, "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
		c.Fatal(err)
	}
}

func (c *openConnection) readAnswer() {
	c.Helper()
	answer, err := http.ReadResponse(c.answers, nil)
	if err != nil {
		c.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, answer.Body); err != nil {
		c.Fatal(err)
	}
}

func TestLongestIdleConnectionIsClosedForNewOne(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		address := testnode.Serve(t, withGrace(0), http.NotFoundHandler())
		use := func(c *openConnection) *openConnection {
			c.request()
			c.readAnswer()
			<-time.After(time.Millisecond)
			return c
		}
		var idle []*openConnection
		for range maxConnections {
			idle = append(idle, use(connect(t, address)))
		}
		use(idle[0]) // the second connection has now been idle for longer
		use(connect(t, address))
		for i, c := range idle {
			_ = c.SetReadDeadline(time.Now().Add(time.Millisecond))
			if _, err := c.answers.ReadByte(); errors.Is(err, io.EOF) != (i == 1) {
				t.Errorf("connection %d: %v", i, err)
			}
		}
	})
}

func TestConnectionWaitsWhileAllOthersHaveRequests(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		started, finish := make(chan struct{}), make(chan struct{})
		address := testnode.Serve(t, withGrace(0), http.HandlerFunc(func(http.ResponseWriter, *http.Request) { started <- struct{}{}; <-finish }))
		var busy []*openConnection
		for range maxConnections {
			c := connect(t, address)
			c.request()
			<-started
			busy = append(busy, c)
		}
		c := connect(t, address)
		c.request()
		select {
		case <-started:
			t.Error("a connection above the limit is served")
		case <-time.After(time.Second):
		}
		finish <- struct{}{}
		<-started
		close(finish)
		c.readAnswer()
		for _, c := range busy {
			c.readAnswer()
		}
	})
}

func TestNewConnectionHasTimeForItsRequest(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		address, began := testnode.Serve(t, withGrace(time.Second), http.NotFoundHandler()), time.Now()
		first := connect(t, address)
		var last *openConnection
		for range maxConnections {
			last = connect(t, address)
		}
		<-time.After(time.Second / 2)
		for _, c := range []*openConnection{first, last} {
			c.request()
			c.readAnswer()
		}
		if waited := time.Since(began); waited != time.Second {
			t.Errorf("a silent connection is replaced after %v", waited)
		}
	})
}
