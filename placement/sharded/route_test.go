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
		c.Node(id).Handle(lists[id])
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
