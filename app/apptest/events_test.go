package apptest_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// stalledClient takes nothing but the header. Like a socket, it fails a write only if that has a deadline.
type stalledClient struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (c *stalledClient) SetWriteDeadline(deadline time.Time) error { c.deadline = deadline; return nil }

func (c *stalledClient) WriteString(text string) (int, error) {
	if text != "" && !c.deadline.IsZero() {
		return 0, io.ErrClosedPipe
	}
	return len(text), nil
}

func TestEventsEndWithTheClientOrTheDrain(t *testing.T) {
	testenv.Slow(t)
	c := apptest.Simulate(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, func(*app.App) (http.Handler, error) { return nil, nil })
	n := c.Node("n0")
	run := func() {
		if err := c.Run(time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	serve := func(w http.ResponseWriter, events ...app.Event) (hasEnded *bool) {
		hasEnded = new(false)
		n.Go(func() {
			app.ServeEvents(n, w, httptest.NewRequest("GET", "/", nil), func(ctx context.Context, send func(app.Event) error) error {
				for _, e := range events {
					_ = send(e)
				}
				return n.WaitSignal(ctx, nil)
			})
			*hasEnded = true
		})
		run()
		return hasEnded
	}
	if !*serve(&stalledClient{ResponseRecorder: httptest.NewRecorder()}, app.Event{Data: "a"}) {
		t.Error("the stream of a stalled client goes on")
	}
	idle, busy := httptest.NewRecorder(), httptest.NewRecorder()
	serve(idle)
	if !idle.Flushed || idle.Header().Get("Content-Type") != "text/event-stream" {
		t.Error("an idle stream has sent no header")
	}
	hasEnded := serve(busy, app.Event{Data: "a"}, app.Event{}, app.Event{ID: "1\n2", Data: "b\r\n\rid: 3\n"})
	if want := "data: a\n\n:\n\nid: 12\ndata: b\ndata: \ndata: id: 3\ndata: \n\n"; busy.Body.String() != want || *hasEnded {
		t.Errorf("the stream has %q, and has ended: %v", busy.Body, *hasEnded)
	}
	n.Go(func() { _ = n.Drain(n.Context(10 * time.Second)) })
	if run(); !*hasEnded {
		t.Error("a stream outlasts the drain")
	}
	if !*serve(httptest.NewRecorder()) {
		t.Error("a stream begins after the drain")
	}
}
