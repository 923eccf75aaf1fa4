package sharded

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

func TestMemberThatDelaysItsReturnForwards(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 3, shards: 4})
	touch := ByKey(hearsay.NewMethod[wire.Empty, wire.Empty]("touch"))
	for _, s := range c.services {
		if err := touch.Handle(s, func(_ context.Context, _ string, e *wire.Empty) (*wire.Empty, error) { return e, nil }); err != nil {
			t.Fatal(err)
		}
	}
	c.run(5 * time.Second)
	n := c.member("a", true)
	isReturning := func() bool { self, _ := n.View().Get(n.ID()); return self.Returning }
	c.must(http.MethodPost, n, "a", "x")
	n.CutOff(15 * time.Second)
	c.run(15 * time.Second)
	c.until(isReturning)
	c.must(http.MethodPost, n, "a", "y")
	c.expectValue(n, "a", "xy")
	lists := map[string]http.Handler{}
	for id, s := range c.services {
		lists[id] = s.All(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "+") }))
		s.Routes(lists[id])
	}
	c.in(n, func() {
		if _, err := touch.Call(context.Background(), c.services[n.ID()], "a", &wire.Empty{}); err != nil {
			t.Error(err)
		}
		list := httptest.NewRecorder()
		if lists[n.ID()].ServeHTTP(list, httptest.NewRequest(http.MethodGet, "/", nil)); list.Body.String() != "++" {
			t.Errorf("All answers %q", list.Body)
		}
	})
	if !isReturning() || c.services[n.ID()].shards.Owner([]byte("a")) == n.ID() {
		t.Error("the requests have waited for the return, or the member owns the key")
	}
}

// A server gets a request that has waited in its socket before it notices that the client has closed the connection.
func TestChangeThatWasAbandonedInAPauseOverwritesNothing(t *testing.T) {
	for _, pause := range []time.Duration{2 * time.Second, 12 * time.Second, time.Minute} {
		c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 1, shards: 4})
		c.run(5 * time.Second)
		holder, paused := c.member("a", true), c.member("a", false)
		var hasArrived bool
		paused.Handle(c.services[paused.ID()].Routes(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := paused.WithTimeout(context.WithoutCancel(r.Context()), wakeTime/2)
			defer cancel()
			hasArrived = true
			c.services[paused.ID()].Handler(func(*http.Request) string { return "a" }, http.NotFoundHandler()).ServeHTTP(w, r.WithContext(ctx))
		})))
		paused.Pause(pause)
		c.in(c.client, func() { _, _, _ = c.send(http.MethodPut, paused.ID(), "a", "old") })
		c.must(http.MethodPut, holder, "a", "new")
		if c.run(pause + 10*time.Second); !hasArrived {
			t.Fatal("the request has not arrived")
		}
		c.expectValue(holder, "a", "new")
	}
}
