package main

import (
	"testing"
	"time"

	appv1 "example.test/services/gen/app/v1"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestVersionArrivesAfterASplit(t *testing.T) {
	services := map[string]*appv1.ServiceStateReplica{} // by node ID
	start := func(n *sim.Node) error {
		service, err := hearsay.Attach(n, appv1.NewServiceStateReplica())
		services[n.ID()] = service
		return err
	}
	c, err := sim.New(sim.Options{Nodes: 5, Seed: 7, Main: start})
	if err != nil {
		t.Fatal(err)
	}
	c.Split(c.Nodes()[:2]) // n0 and n1 against the others
	if err := c.Run(time.Minute); err != nil {
		t.Fatal(err)
	}
	if err := services["n0"].SetVersion("2.0"); err != nil {
		t.Fatal(err)
	}
	c.Heal()
	hasArrived := func() bool {
		state, ok := services["n4"].Of("n0")
		return ok && state.Version == "2.0"
	}
	if err := c.Until(hasArrived, time.Minute); err != nil {
		t.Fatal(err)
	}
}
