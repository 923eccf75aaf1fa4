package main

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// withHTTP is the configuration of each simulated node.
func withHTTP(int) hearsay.Config { return hearsay.Config{Services: map[string]string{"http": ":80"}} }

// The function start of the program runs unchanged in virtual time. Copy this test to begin your own.
func TestSimulatedValueOutlivesAMemberThatStops(t *testing.T) {
	t.Run("quorum", func(t *testing.T) { stopOwner(t, leaseConfig{expect: 2}) })
	t.Run("gossip", func(t *testing.T) { stopOwner(t, leaseConfig{}) })
}

func stopOwner(t *testing.T, lease leaseConfig) {
	servers := map[string]*server{}
	c, err := sim.New(sim.Options{Nodes: 2, Seed: testenv.Seed(1), Config: withHTTP, Main: func(n *sim.Node) (err error) {
		servers[n.ID()], err = start(n, n.Client(), placement.Config{Shards: 16}, lease)
		n.Handle(servers[n.ID()])
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Until(func() bool { return c.Agreed() && servers["n0"].isReady() }, time.Minute); err != nil {
		t.Fatal(err)
	}
	if stages, err := placement.Stages(c.Node("n0")); err != nil || (stages[0].Stage == placement.StageQuorum) != (lease.expect > 0) {
		t.Fatalf("the stages are %v: %v", stages, err)
	}
	put, get := httptest.NewRecorder(), httptest.NewRecorder()
	owner := c.Node(servers["n0"].service.Shards().Owner([]byte("color")))
	other := c.Nodes()[1-owner.Index()]
	owner.Go(func() {
		servers[owner.ID()].ServeHTTP(put, httptest.NewRequest(http.MethodPut, "/keys/color", strings.NewReader("green")))
		if err := errors.Join(owner.Drain(t.Context()), owner.LeaveAndWait(t.Context())); err != nil {
			t.Error(err)
		}
		other.Go(func() { servers[other.ID()].ServeHTTP(get, httptest.NewRequest(http.MethodGet, "/keys/color", nil)) })
	})
	if err := c.Run(time.Minute); err != nil || owner.Running() || put.Code != http.StatusNoContent || get.Body.String() != "green" {
		t.Errorf("PUT has the status %d, and GET returns %q: %v", put.Code, get.Body, err)
	}
}

func TestSimulatedAnswersFollowTheFreshnessOfTheView(t *testing.T) {
	servers := map[string]*server{}
	c, err := sim.New(sim.Options{Nodes: 3, Seed: testenv.Seed(1), Config: withHTTP, Main: func(n *sim.Node) (err error) {
		servers[n.ID()], err = start(n, n.Client(), placement.Config{Shards: 16}, leaseConfig{})
		if err != nil {
			return err
		}
		return servers[n.ID()].stats.SetEntries(1) // only members with state are listed
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	expect := func(freshness string, status, listed int) {
		t.Helper()
		if err := c.Run(time.Minute); err != nil {
			t.Fatal(err)
		}
		ready, list := httptest.NewRecorder(), httptest.NewRecorder()
		servers["n1"].handleReady(ready, nil)
		servers["n1"].handleMembers(list, nil)
		if got := list.Header().Get("Hearsay-Freshness"); got != freshness || ready.Code != status || list.Code != status {
			t.Errorf("the answers are %q with %d and %d, want %q with %d", got, ready.Code, list.Code, freshness, status)
		}
		if strings.Count(list.Body.String(), "entries") != listed {
			t.Errorf("the %s list is %q, want %d members", freshness, list.Body, listed)
		}
	}
	expect("current", http.StatusOK, 3)
	c.Split([]*sim.Node{c.Node("n1")})
	expect("stale", http.StatusOK, 3)
	c.Node("n1").Restart()
	expect("pending", http.StatusServiceUnavailable, 0)
}
