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
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// withMaps returns a service that writes to the first used ones of its maps.
func withMaps(maps, used int) func(*app.App) (http.Handler, error) {
	return func(a *app.App) (http.Handler, error) {
		var all []*sharded.Map[wire.BytesValue]
		for i := range maps {
			m, err := app.Map(a, sharded.Declare[wire.BytesValue](fmt.Sprint("m", i)))
			if err != nil {
				return nil, err
			}
			all = append(all, m)
		}
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			for i := range 16 {
				if err := all[i%used].Put(r.Context(), fmt.Sprint(i), &wire.BytesValue{}, 0); err != nil {
					http.Error(w, err.Error(), http.StatusServiceUnavailable)
					return
				}
			}
		}), nil
	}
}

func timeOfWrites(t *testing.T, c *apptest.Cluster) time.Duration {
	t.Helper()
	began := c.Now()
	if response := c.Do("n0", httptest.NewRequest(http.MethodPut, "/", nil)); response.Code != http.StatusOK {
		t.Errorf("status %d: %s", response.Code, response.Body)
	}
	return c.Now() - began
}

func TestReadyMembersServeTheirNewMaps(t *testing.T) {
	const maps = 4
	testenv.Slow(t)
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		const latency = 20 * time.Millisecond
		c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: seed, Link: sim.Link{Latency: latency}}, withMaps(maps, maps))
		first := timeOfWrites(t, c)
		if err := c.Run(10 * time.Second); err != nil {
			t.Fatal(err)
		}
		later := timeOfWrites(t, c)
		if first > later+4*latency {
			t.Errorf("the first writes take %v, and later ones %v", first, later)
		}
	})
}

func TestReleaseThatAddsAMapRollsWithoutDelay(t *testing.T) {
	testenv.Slow(t)
	c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, withMaps(1, 1))
	for _, n := range c.Nodes() {
		began := c.Now()
		c.Rollout(withMaps(2, 1), nil, n.ID())
		const patience = 20 * time.Second // of readiness, with a need that makes no progress
		if took := c.Now() - began; took >= patience {
			t.Errorf("the restart of %v takes %v", n, took)
		}
		timeOfWrites(t, c)
	}
}
