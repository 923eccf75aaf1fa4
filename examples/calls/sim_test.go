package main

import (
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// The servers of the program run unchanged in virtual time, which passes while the test waits for a call.
func TestCallsReachAllLiveMembersAndNameTheCrashedOne(t *testing.T) {
	servers := map[string]*server{}
	lossy := sim.Link{Latency: time.Millisecond, Loss: 0.1}
	c, err := sim.New(sim.Options{Nodes: 5, Seed: testenv.Seed(1), Converged: true, Link: lossy, Main: func(n *sim.Node) (err error) {
		servers[n.ID()], err = start(n, "")
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, s := range servers {
		s.connect("ada")
		s.connect("bob")
	}
	ctx := c.Node("n0").Context(time.Minute)

	if err := servers["n0"].forget(ctx, "ada"); err != nil {
		t.Fatal(err)
	}
	for id, s := range servers {
		if len(s.online) != 1 {
			t.Errorf("%s still has %v", id, s.online)
		}
	}

	c.Node("n4").Crash()
	online, err := servers["n0"].countOnline(ctx)
	if online != 4 || !errors.Is(err, hearsay.ErrGone) || err.Error() != "n4: "+hearsay.ErrGone.Error() {
		t.Errorf("%d are online: %v", online, err)
	}
}
