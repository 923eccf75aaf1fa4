package sharded

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/wire"
)

// Two members restart with their disks, one after the other. Neither knows the last requests for a key.
func TestLaterRestartProlongsTheDoubtAboutAKey(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 2, copies: 2, shards: 1, wrap: disks{}.wrap})
	c.must("PUT", c.Node("n0"), "a", "x")
	var known keyindex.Requests
	for _, n := range c.Nodes()[:2] {
		n.Restart()
		known.Merge(c.services[n.ID()].all[0].encodeApplied(), n.Now())
		c.run(10 * time.Second)
	}
	now := c.Node("n0").Now()
	if known.Expire(now.Add(-15 * time.Second)); len(known.Times) != 1 || known.Times[wire.Key("a")] == 0 {
		t.Errorf("10 s after the second restart, the requests are %v", known.Times)
	}
	if known.Expire(now); len(known.Times) > 0 {
		t.Errorf("in the end, they are %v", known.Times)
	}
}

func TestErrorAfterARestartOfAllDoesNotClaimThatTheWriteHasRun(t *testing.T) {
	c := deployMap(t, 3, plain)
	c.check(c.put("k", "old", 0))
	forAll(c.hosts, (*sim.Node).Crash)
	forAll(c.hosts, (*sim.Node).Start)
	c.want("k", "old")
	c.Node(c.words.Shards().Owner([]byte("k"))).Crash()
	err := c.put("k", "new", 0)
	wantErrorText(t, err, "may have run, and a recent restart")
	c.want("k", "old")
}

// loseResponse runs an update whose caller is cut off before it gets the response, and checks that it takes effect once.
// Meanwhile, disturb gets the holder.
func (c *mapCluster) loseResponse(cut time.Duration, disturb func(holder *sim.Node)) {
	c.t.Helper()
	runs := 0
	c.onCustom = func(item *Item[word]) (*word, error) {
		runs++
		if runs == 1 {
			c.client.CutOff(cut)
		}
		item.Value = &word{Value: "v"}
		return nil, nil
	}
	holder, hasEnded := c.Node(c.words.Shards().Owner([]byte("a"))), false
	var err error
	c.client.Go(func() {
		_, err = c.custom.Call(c.ctx, c.words, "a", nil)
		hasEnded = true
	})
	c.run(time.Second)
	disturb(holder)
	c.until(func() bool { return hasEnded })
	if runs != 1 || !errors.Is(err, ErrUnconfirmed) {
		c.t.Errorf("the update has run %d times: %v", runs, err)
	}
}

func TestLongerTimeoutAppliesNoUpdateTwice(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	// A holder with the longer timeout gets its requests from members with the shorter one.
	for name, timeout := range map[string]time.Duration{"caller": 0, "caller and holder": 2 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			c := deployMap(t, 3, inMemory)
			c.timeout = 2 * time.Minute
			c.client.Restart()
			c.run(5 * time.Second)
			c.callFrom(c.client)
			c.timeout = timeout
			c.loseResponse(45*time.Second, func(holder *sim.Node) {
				c.run(30 * time.Second)
				holder.Restart()
			})
		})
	}
}

func TestWrongClockForgetsNoRequest(t *testing.T) {
	c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 3, shards: 1, wrap: disks{}.wrap})
	n := c.Node("n1")
	c.must("PUT", n, "a", "x")
	n.ShiftClock(time.Hour)
	c.run(2 * time.Second)
	if len(c.services[n.ID()].all[0].appliedRequests.Times) == 0 {
		t.Error("the request is forgotten after a step")
	}
	n.Restart()
	if c.services[n.ID()].all[0].doubts.Times[wire.Key("a")] == 0 {
		t.Error("the key is not in doubt after a restart")
	}
}

// The restarted member crashes again, or takes over shards from the one that crashes.
func TestPutsAreRetriedWhenACrashFollowsARestart(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const hosts = 3
	for name, missesWrites := range map[string]bool{"stale": true, "equal": false} {
		for crashing := range hosts {
			t.Run(fmt.Sprintf("%s/n%d", name, crashing), func(t *testing.T) {
				c := deployMap(t, hosts, batched)
				restarted := c.hosts[1]
				c.putBulk(60, 0)
				restarted.Crash()
				c.run(30 * time.Second)
				if missesWrites {
					c.putBulk(60, 0)
				}
				restarted.Start()
				c.run(10 * time.Second)
				c.hosts[crashing].Crash()
				c.putBulk(60, 0)
			})
		}
	}
}

// Each member learns the ID of the update from another one.
func TestRestartsInTurnApplyNoUpdateTwice(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := deployMap(t, 3, batched)
	c.timeout = 3 * time.Minute
	c.roll()
	c.client.Restart()
	c.run(3 * time.Minute)
	c.callFrom(c.client)
	c.loseResponse(2*time.Minute, func(*sim.Node) {
		for _, n := range c.hosts {
			n.Crash()
			c.run(15 * time.Second)
			n.Start()
			c.run(15 * time.Second)
		}
	})
}
