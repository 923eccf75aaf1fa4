package status_test

import (
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/status"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// requireAnswer fails if the answer to a GET request has another status or text.
func requireAnswer(t *testing.T, handler http.Handler, path string, code int, text string) {
	t.Helper()
	answer := ask(t, handler, http.MethodGet, path)
	if body := read(t, answer); answer.StatusCode != code || !strings.Contains(body, text) {
		t.Errorf("%s: %s, %q, want %d, %q", path, answer.Status, body, code, text)
	}
}

func TestHandlerServesReadOnlyEndpoints(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		handler := status.Handler(node)
		requireAnswer(t, handler, "/metrics", http.StatusOK, "hearsay_running 1")
		requireAnswer(t, handler, "/healthz", http.StatusOK, "ok")
		requireAnswer(t, handler, "/readyz", http.StatusOK, "ok")
		for _, path := range []string{"/", "/status", "/v1/status", "/v1/leave", "/debug/pprof/"} {
			requireAnswer(t, handler, path, http.StatusNotFound, "")
		}
		for _, path := range []string{"/metrics", "/healthz", "/readyz"} {
			if answer := ask(t, handler, http.MethodPost, path); answer.StatusCode != http.StatusMethodNotAllowed {
				t.Errorf("POST %s: %s", path, answer.Status)
			}
		}
		if err := node.Close(); err != nil {
			t.Fatal(err)
		}
		requireAnswer(t, handler, "/healthz", http.StatusServiceUnavailable, "closed")
		requireAnswer(t, handler, "/readyz", http.StatusServiceUnavailable, "closed")
	})
}

func TestNodeIsNotReadyBeforeItHasJoined(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		silent := testnode.Socket(t)
		node, err := hearsay.Start(t.Context(), hearsay.Config{
			NodeID: "a", Cluster: "test", Seeds: []string{silent.LocalAddr().String()},
			Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true}, Seed: testnode.Seed(t),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Close()
		handler := status.Handler(node)
		requireAnswer(t, handler, "/healthz", http.StatusOK, "ok")
		requireAnswer(t, handler, "/readyz", http.StatusServiceUnavailable, "no seed has answered yet")
	})
}

// addPart gives a node a part that needs something until finish is called.
func addPart(node *hearsay.Node, need nodeapi.Need) (finish func()) {
	var isFinished atomic.Bool
	nodecore.Of(node).AddPart(func() nodeapi.Need {
		if isFinished.Load() {
			return nodeapi.Need{}
		}
		return need
	})
	return func() { isFinished.Store(true) }
}

func TestNodeIsNotReadyBeforeItsParts(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		handler := status.Handler(node)
		requireAnswer(t, handler, "/metrics", http.StatusOK, "") // only a question for readiness latches it
		addPart(node, nodeapi.Need{Text: "a copy is stuck"})
		finish := addPart(node, nodeapi.Need{Text: "the state is missing", IsEssential: true})
		requireAnswer(t, handler, "/readyz", http.StatusServiceUnavailable, "a copy is stuck")
		time.Sleep(time.Minute)
		requireAnswer(t, handler, "/readyz", http.StatusServiceUnavailable, "the state is missing")
		finish()
		requireAnswer(t, handler, "/readyz", http.StatusOK, "ok")
	})
}

func TestOnlyAShutdownEndsReadiness(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		handler := status.Handler(node)
		expectAfter := func(err error, code int, text string) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			requireAnswer(t, handler, "/readyz", code, text)
		}
		expectAfter(node.SetHealth(hearsay.HealthUnhealthy), http.StatusOK, "ok")
		expectAfter(node.Drain(t.Context()), http.StatusServiceUnavailable, "shutting down")
		expectAfter(node.SetHealth(hearsay.HealthHealthy), http.StatusOK, "ok")
	})
}

func TestReadyNodeStaysReady(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		a := start(t, hearsay.Config{NodeID: "a"})
		b := start(t, hearsay.Config{NodeID: "b", Seeds: []string{a.LocalAddr().String()}})
		for _, node := range []*hearsay.Node{b, a} {
			if seen, err := node.WaitConverged(testenv.Context(t)); err != nil || seen.Members != 2 {
				t.Fatal(seen, err)
			}
		}
		handler := status.Handler(a)
		requireAnswer(t, handler, "/readyz", http.StatusOK, "ok")
		// The last datagram of b does not confirm the new health of a.
		if err := errors.Join(b.Close(), a.SetHealth(hearsay.HealthDegraded)); err != nil {
			t.Fatal(err)
		}
		requireAnswer(t, status.Handler(a), "/readyz", http.StatusOK, "ok")
		addPart(a, nodeapi.Need{Text: "the state is missing", IsEssential: true})
		requireAnswer(t, handler, "/readyz", http.StatusOK, "ok")
	})
}
