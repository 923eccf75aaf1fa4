package placementtest_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// A member with a lossy link steps out by itself, so no pause tolerance passes before the others show it as dead.
func TestLossyMemberNeverCausesTwoHolders(t *testing.T) {
	testenv.Long(t)
	forSizes(t, 3, func(h *holders) {
		hasSteppedOut := false // at times, a verdict comes first
		for _, loss := range []struct{ in, out float64 }{{0.65, 0}, {0, 0.65}, {0.8, 0}, {0, 0.8}, {0.5, 0.5}} {
			lossy := h.holder(h.Rand().IntN(heldShards))
			lossy.Go(func() {
				for e := range lossy.Events(context.Background(), 0) {
					if returned, ok := e.(hearsay.Returned); ok && returned.Reason == hearsay.AbsencePacketLoss {
						hasSteppedOut = true
					}
				}
			})
			h.SetLink(nil, lossy, sim.Link{Latency: h.latency, Loss: loss.in})
			h.SetLink(lossy, nil, sim.Link{Latency: h.latency, Loss: loss.out})
			h.run(2 * time.Minute)
			h.await(10*time.Minute, func() bool { return reportsLossyLink(lossy) && h.areAllHeld() && !h.holdsAny(lossy) })
			h.Heal()
			h.await(3*time.Minute, func() bool { return h.areAllHeld() && h.holdsAny(lossy) }) // more than the longest return delay
		}
		if !hasSteppedOut {
			h.t.Error("no member has stepped out")
		}
	})
}

func (h *holders) holdsAny(n *sim.Node) bool {
	for shard := range heldShards {
		if h.shards[n].HoldsShard(shard) {
			return true
		}
	}
	return false
}

func reportsLossyLink(n *sim.Node) bool {
	found, _ := n.Findings() // the node runs
	return slices.ContainsFunc(found, func(f hearsay.Finding) bool { return strings.Contains(f.String(), "loses most packets") })
}
