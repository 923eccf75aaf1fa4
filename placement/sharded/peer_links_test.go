package sharded

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// quickly is the time in which a member finds a missing link: a failed connection, a call, and a tick for each.
const quickly = 5 * time.Second

// The leaseholder goes on without the follower, which can relay reads to it, but no writes.
func TestMissingLinkStopsNoRead(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		c := simulate(t, setup{seed: seed, nodes: 4, copies: 2, shards: 1})
		nodes := c.roles("a")
		holder, follower := nodes[0], nodes[1]
		link := "no direct link between " + holder.ID() + " and " + follower.ID()
		c.must(http.MethodPut, holder, "a", "a")
		c.must(http.MethodPut, holder, "b", "b")
		c.Cut(holder, follower)
		c.Cut(follower, holder)
		within := func(limit time.Duration, request func()) {
			t.Helper()
			begin := c.Now()
			if request(); c.Now()-begin > limit {
				t.Errorf("%v: a request has taken %v", c.Now(), c.Now()-begin)
			}
		}
		within(quickly, func() { c.must(http.MethodPost, nodes[2], "b", "x") })
		within(quickly, func() { c.expectValue(follower, "a", "a") })
		for range 3 {
			for _, n := range nodes {
				within(100*time.Millisecond, func() {
					c.expectValue(n, "a", "a")
					c.expect(http.MethodGet, n, "none", "", http.StatusNotFound, "")
					c.expectValue(n, "b", "bx")
					if n == follower {
						c.expect(http.MethodPut, n, "a", "x", http.StatusServiceUnavailable, "no direct link between")
					} else {
						c.must(http.MethodPut, n, "c", "x")
					}
				})
			}
			c.run(time.Minute)
		}
		if f := c.finding(holder, kindLinkMissing); !strings.Contains(f, link) {
			t.Errorf("the finding is %q", f)
		}
		c.Heal()
		c.run(quickly)
		c.must(http.MethodPost, follower, "b", "y")
		if c.expectValue(follower, "b", "bxy"); c.finding(holder, kindLinkMissing) != "" {
			t.Error("the finding has not ended")
		}
	})
}
