package apptest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// simulateHandler runs a cluster of one.
func simulateHandler(t *testing.T, handle func(*app.App, http.ResponseWriter, *http.Request)) *apptest.Cluster {
	return apptest.Simulate(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, func(a *app.App) (http.Handler, error) {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(a, w, r) }), nil
	})
}

func get(c *apptest.Cluster) *http.Response {
	return c.Stream("n0", httptest.NewRequest("GET", "/", nil))
}

func wantRead(t *testing.T, body io.Reader, want string, wantErr error) {
	t.Helper()
	data := make([]byte, 1<<16)
	n, err := body.Read(data)
	if string(data[:n]) != want || !errors.Is(err, wantErr) {
		t.Fatalf("read %q and %v, want %q and %v", data[:n], err, want, wantErr)
	}
}

func TestSimulatedStreamArrivesAsItIsFlushed(t *testing.T) {
	large := strings.Repeat("x", 5000)
	c := simulateHandler(t, func(a *app.App, w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		w.WriteHeader(http.StatusAccepted)
		w.(http.Flusher).Flush()
		fmt.Fprint(w, "held back, ")
		sleep(r.Context(), a, time.Second)
		fmt.Fprint(w, "flushed")
		w.(http.Flusher).Flush()
		sleep(r.Context(), a, time.Second)
		fmt.Fprint(w, large)
		sleep(r.Context(), a, time.Second)
		fmt.Fprint(w, "last")
	})
	began := c.Now()
	response := get(c)
	if response.StatusCode != http.StatusAccepted || response.Header.Get("Content-Type") != "text/event-stream" || c.Now() != began {
		t.Errorf("got %v after %v", response, c.Now()-began)
	}
	wantRead(t, response.Body, "held back, flushed", nil)
	wantRead(t, response.Body, large, nil)
	wantRead(t, response.Body, "last", nil)
	wantRead(t, response.Body, "", io.EOF)
}

func TestSimulatedStreamOfAPlainResponse(t *testing.T) {
	response := get(simulateHandler(t, func(_ *app.App, w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no", http.StatusForbidden)
	}))
	if response.StatusCode != http.StatusForbidden {
		t.Errorf("got %v", response.Status)
	}
	wantRead(t, response.Body, "no\n", nil)
	wantRead(t, response.Body, "", io.EOF)
}

func TestSimulatedStreamBreaksOffAsWithARealServer(t *testing.T) {
	c := simulateHandler(t, func(a *app.App, w http.ResponseWriter, r *http.Request) {
		if err := http.NewResponseController(w).SetWriteDeadline(time.Time{}); err != nil {
			t.Error(err)
		}
		w.(http.Flusher).Flush()
		if sleep(r.Context(), a, time.Second); r.Context().Err() == nil {
			panic(http.ErrAbortHandler)
		}
	})
	wantRead(t, get(c).Body, "", io.ErrUnexpectedEOF)

	ctx, cancel := context.WithCancel(t.Context())
	body := c.Stream("n0", httptest.NewRequestWithContext(ctx, "GET", "/", nil)).Body
	cancel()
	wantRead(t, body, "", context.Canceled)
}

func TestSimulatedStreamEnds(t *testing.T) {
	var goodbye error
	c := simulateHandler(t, func(a *app.App, w http.ResponseWriter, r *http.Request) {
		defer w.(http.Flusher).Flush()
		defer func() { _, goodbye = fmt.Fprint(w, "goodbye") }()
		w.(http.Flusher).Flush()
		_ = a.WaitSignal(r.Context(), nil)
	})
	n := c.Node("n0")

	body := get(c).Body
	wantRead(t, body, "", sim.ErrConditionNotMet)
	must(t, body.Close())
	must(t, c.Until(func() bool { return goodbye != nil }, time.Second))

	body = get(c).Body
	n.Restart()
	wantRead(t, body, "", io.ErrUnexpectedEOF)

	body = get(c).Body
	n.Leave()
	wantRead(t, body, "", io.ErrUnexpectedEOF)

	awaitEnd(t, c, n)
	if response := get(c); response.StatusCode != http.StatusBadGateway {
		t.Errorf("a member that is down answers %v", response.Status)
	}
}

func TestSimulatedStopConfirmsNoRequestThatItCancels(t *testing.T) {
	c := simulateHandler(t, func(a *app.App, _ http.ResponseWriter, r *http.Request) { _ = a.WaitSignal(r.Context(), nil) })
	c.At(c.Now()+time.Second, c.Node("n0").Leave)
	if status := c.Do("n0", httptest.NewRequest("POST", "/orders", nil)).Code; status != http.StatusBadGateway {
		t.Errorf("the status is %d", status)
	}
}
