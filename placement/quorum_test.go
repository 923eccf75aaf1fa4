package placement_test

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestQuorumTakesOverAfterACrash(t *testing.T) {
	for _, stage := range []placement.Stage{placement.StageBoth, placement.StageQuorum} {
		w := newWorld(t, worldOptions{Options: sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, stage: stage})
		w.holder(0).Crash()
		w.until("the takeover", w.isAllHeld, repairLimit)
	}
}
