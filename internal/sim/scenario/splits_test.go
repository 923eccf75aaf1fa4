package scenario

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// In about every second run, a node shows no live member for a moment, not even itself.
func TestEqualViewsAreNoticedAfterAnEmptyView(t *testing.T) {
	for seed := range uint64(12) {
		r := Request{Scenario: "split:for=1m", Nodes: 4, Seed: testenv.Seed(seed)}
		if views := mustRun(t, r).Marks["healed"].Views; views < 0 {
			t.Errorf("%s: the views were never equal", r.Command())
		}
	}
}
