package apptest

import (
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/sim"
)

// This file replaces the members' start function as a deployment replaces a program, and lets the test send requests meanwhile.

// trafficInterval is the pause between two rounds of the test's requests.
const trafficInterval = 250 * time.Millisecond

// Rollout deploys another start function to the members with these IDs, or without IDs to all, including those that are added
// later. It takes one at a time: it stops the member as SIGTERM does, starts it on the same disk, and waits until it is ready. The
// member keeps that function when it restarts. To roll back, call Rollout with the old function.
//
// Unless meanwhile is nil, Rollout calls it four times a second for each member that is ready, as a load balancer would choose
// them. It may call [Cluster.Do], and let time pass, but the next step of the rollout waits for it.
//
// A member that is down, or crashes in its stop, is just started.
// The test fails if a stop returns an error, or a member is not ready within five minutes. Call Rollout from the test's own goroutine.
func (c *Cluster) Rollout(start func(*app.App) (http.Handler, error), meanwhile func(id string), ids ...string) {
	c.t.Helper()
	if len(ids) == 0 {
		c.start = start
		for _, n := range c.Nodes() {
			ids = append(ids, n.ID())
		}
	}
	for _, id := range ids {
		n := c.Node(id)
		if n == nil {
			c.t.Fatalf("apptest: %q is no member; the members are %v", id, c.Nodes())
		}
		delete(c.stopFailures, id)
		n.Leave()
		c.await(id+" has not stopped", func() bool { return !n.Running() }, meanwhile)
		if err := c.stopFailures[id]; err != nil {
			c.t.Fatalf("the stop of %s has failed: %v", id, err)
		}
		c.starts[id] = start
		n.Start()
		c.await(id+" has not become ready", func() bool { return isReady(n) }, meanwhile)
	}
}

func isReady(n *sim.Node) bool { return n.Running() && hearsay.Ready(n) == nil }

// await lets time pass until a condition holds, with at least one round of requests. problem describes a timeout.
func (c *Cluster) await(problem string, condition func() bool, meanwhile func(id string)) {
	c.t.Helper()
	deadline := c.Now() + patience
	for isMet := false; !isMet; {
		if c.Now() > deadline {
			c.t.Fatalf("%s within %v", problem, patience)
		}
		if err := c.Run(trafficInterval); err != nil {
			c.t.Fatalf("%s: %v", problem, err)
		}
		isMet = condition()
		for _, n := range c.Nodes() {
			if meanwhile != nil && isReady(n) {
				meanwhile(n.ID())
			}
		}
	}
}
