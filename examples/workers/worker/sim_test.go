package worker_test

import (
	"io"
	"testing"
	"time"

	pb "github.com/hearsay-gossip/hearsay/examples/workers/gen"
	"github.com/hearsay-gossip/hearsay/examples/workers/worker"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestJobArrivesAfterASplit(t *testing.T) { sim.Seeds(t, 3, splitAndHeal) }

func splitAndHeal(t *testing.T, seed uint64) {
	workers := map[string]*pb.WorkerReplica{} // by node ID
	start := func(n *sim.Node) (err error) {
		workers[n.ID()], err = worker.Start(n, 8, io.Discard)
		return err
	}
	c, err := sim.New(sim.Options{Nodes: 5, Seed: seed, Main: start})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Split(c.Nodes()[:2]) // n0 and n1 against the others
	if err := c.Run(time.Minute); err != nil {
		t.Fatal(err)
	}
	if err := workers["n0"].SetJobsEntry("backup", "running"); err != nil {
		t.Fatal(err)
	}
	c.Heal()
	hasArrived := func() bool {
		n0, ok := workers["n4"].Of("n0")
		return ok && n0.Jobs["backup"] == "running"
	}
	if err := c.Until(hasArrived, time.Minute); err != nil {
		t.Fatal(err)
	}
}
