package sharded

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// The holder crashes after it has handled a request, and before it can answer.
func TestWriteThatWasNotReplicatedRunsAgain(t *testing.T) {
	for _, method := range []string{http.MethodPost, http.MethodPut} {
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2})
		handled := 0
		c.handled = func(n *sim.Node, _ *http.Request) {
			if handled++; handled == 1 {
				c.At(c.Now(), n.Crash)
			}
		}
		other := c.member("a", false)
		if status, body := c.do(method, other, "a", "x"); status != http.StatusOK || handled != 2 {
			t.Errorf("%s: status %d (%s) after %d calls of the handler, want 200 after 2", method, status, body, handled)
		}
		c.expectValue(other, "a", "x")
	}
}

func TestRequestWaitsForNextHolder(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2})
	holder, other := c.member("a", true), c.member("a", false)
	if status, _ := c.do(http.MethodPost, other, "a", "x"); status != http.StatusOK {
		t.Error(status)
	}
	holder.Crash()
	c.run(10 * time.Millisecond)
	if status, body := c.do(http.MethodPost, other, "a", "y"); status != http.StatusOK {
		t.Error(status, body)
	}
	if status, body := c.do(http.MethodGet, other, "a", ""); status != http.StatusOK || body != "xy" {
		t.Errorf("%d %q, want both changes", status, body)
	}
}

func TestSmallerSideOfSplitRefusesRequests(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 4, copies: 1})
	alone := c.Nodes()[3]
	c.Split([]*sim.Node{alone, c.client}) // two of five
	// Until the member has noticed the split, it forwards requests, and cannot know that they are lost.
	c.expect(http.MethodPut, alone, "a", "x", http.StatusGatewayTimeout, "may or may not")
	c.until(func() bool { return len(c.services[alone.ID()].topology.Load().others) == 0 })
	if status, body := c.do(http.MethodPut, alone, "a", "x"); status != http.StatusServiceUnavailable || !strings.Contains(body, "nothing was done") {
		t.Errorf("status %d: %s", status, body)
	}
}

func TestLimitOfRequests(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 1, copies: 1})
	s := c.services["n0"]
	handler := s.Handler(func(*http.Request) string { return "a" }, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		part := make([]byte, 1<<20)
		for range MaxBytes / len(part) {
			_, _ = w.Write(part)
		}
		if r.Method == http.MethodPut {
			_, err := w.Write([]byte{1})
			if err == nil {
				t.Error("an answer with too many bytes is no error")
			}
		}
	}))
	for _, test := range []struct {
		method       string
		size, status int
	}{{http.MethodGet, MaxBytes, http.StatusOK}, {http.MethodGet, MaxBytes + 1, http.StatusRequestEntityTooLarge}, {http.MethodPut, 0, http.StatusInternalServerError}} {
		recorder := httptest.NewRecorder()
		c.in(c.Node("n0"), func() {
			handler.ServeHTTP(recorder, httptest.NewRequest(test.method, "/", bytes.NewReader(make([]byte, test.size))))
		})
		if recorder.Code != test.status {
			t.Errorf("%s with %d bytes: %d, want %d", test.method, test.size, recorder.Code, test.status)
		}
	}
}
