package topic_test

import (
	"context"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/topic"
)

// The two members that are cut off converge with each other.
func TestSimulatedMinorityCannotConfirmAnAnnouncement(t *testing.T) {
	c, err := sim.New(sim.Options{Nodes: 5, Seed: testenv.Seed(1)})
	must(t, err)
	defer c.Close()
	inside, n := private.Of(new(topic.Bytes(""))), c.Node("n0")
	isConfirmed := func() (result bool) {
		n.Go(func() { result = inside.AwaitAdvertSpread(context.Background(), n, 10*time.Second) })
		must(t, c.Run(11*time.Second))
		return result
	}
	must(t, c.Run(10*time.Second))
	c.Split(c.Nodes()[:2], c.Nodes()[2:])
	must(t, c.Run(time.Minute))
	must(t, inside.Advertise(n))
	if isConfirmed() {
		t.Error("the announcement is confirmed during the partition")
	}
	c.Heal()
	must(t, c.Run(3*time.Minute))
	if !isConfirmed() {
		t.Error("the announcement is unconfirmed after the partition")
	}
}
