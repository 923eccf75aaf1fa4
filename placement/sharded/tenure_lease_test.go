package sharded

import (
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// flap earns a member a return delay of 30 s, and lets 8 s of it pass.
func (d *deployment) flap(n *sim.Node) {
	for range 2 {
		n.CutOff(12 * time.Second)
		d.run(20 * time.Second)
	}
}

func delaysReturn(n *sim.Node) bool {
	self, _ := n.View().Get(n.ID())
	return self.Returning
}

func TestMemberEndsItsDelayWhenTheReplicasNeedIt(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3}, plain)
	n := d.hosts[2]
	d.flap(n)
	if !delaysReturn(n) {
		t.Fatal("it has returned, although two members are enough")
	}
	d.hosts[1].Crash()
	d.run(timing{}.failureDelay())
	if delaysReturn(n) {
		t.Fatalf("it still delays its return\n%s", d.describe())
	}
	d.putAll("new")
}

func TestMemberWithTheOnlyCopiesDoesNotDelayItsReturn(t *testing.T) {
	d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 1}, plain)
	d.flap(d.hosts[2])
	d.run(5 * time.Second)
	if delaysReturn(d.hosts[2]) {
		t.Fatalf("it still delays its return\n%s", d.describe())
	}
	d.expectAll("old")
}
