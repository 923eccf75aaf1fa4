package apptest_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/sim"
)

// noData is a sharded.Store without keys.
type noData struct{}

func (noData) Save(string) ([]byte, error) { return nil, nil }
func (noData) Load(string, []byte) error   { return nil }

func TestShardedServiceGetsTheHandlerOfTheStartFunction(t *testing.T) {
	var service *sharded.Service
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, func(a *app.App) (_ http.Handler, err error) {
		if service, err = sharded.Start(a, sharded.Config{Placement: placement.Config{Shards: 1}}, noData{}); err != nil {
			return nil, err
		}
		keyOf := func(r *http.Request) string { return r.URL.Path }
		return service.Handler(keyOf, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, a.ID()) })), nil
	})
	if err := c.Run(30 * time.Second); err != nil { // the shard moves to its final owner
		t.Fatal(err)
	}
	for _, n := range c.Nodes() {
		response := c.Do(n.ID(), httptest.NewRequest(http.MethodPost, "/a", nil))
		if holder := service.Shards().Owner([]byte("/a")); response.Code != http.StatusOK || response.Body.String() != holder {
			t.Errorf("at %v: %d %q, want the response of %s", n, response.Code, response.Body, holder)
		}
	}
}

func TestStartFunctionMayCallRoutesOnlyAroundItsMiddleware(t *testing.T) {
	for prefix, want := range map[string]int{"": http.StatusOK, "/api": http.StatusInternalServerError} {
		c := apptest.Simulate(t, sim.Options{Nodes: 1, Seed: testenv.Seed(1)}, func(a *app.App) (http.Handler, error) {
			service, err := sharded.Start(a, sharded.Config{Placement: placement.Config{Shards: 1, Copies: 1}}, noData{})
			if err != nil {
				return nil, err
			}
			handler := service.Handler(func(*http.Request) string { return "a" }, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			return http.StripPrefix(prefix, service.Routes(handler)), nil // without a prefix, that is the result of Routes
		})
		if response := c.Do("n0", httptest.NewRequest(http.MethodPost, "/api/a", nil)); response.Code != want {
			t.Errorf("with the prefix %q: %d %q, want %d", prefix, response.Code, response.Body, want)
		}
	}
}
