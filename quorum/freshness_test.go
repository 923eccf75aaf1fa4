package quorum

import (
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestViewAfterAPowerCutWaitsForCandidatesButNotForClients(t *testing.T) {
	testenv.Slow(t)
	for name, test := range map[string]struct {
		candidates, returning int
		want                  hearsay.Freshness
	}{
		"all candidates":                  {3, 3, hearsay.FreshnessCurrent},
		"all candidates and a client":     {3, 4, hearsay.FreshnessCurrent},
		"most candidates":                 {3, 2, hearsay.FreshnessCurrent},
		"too few for the quorum":          {3, 1, hearsay.FreshnessPending},
		"the only candidate":              {1, 1, hearsay.FreshnessPending},
		"most voters, but few candidates": {9, 4, hearsay.FreshnessPending},
	} {
		t.Run(name, func(t *testing.T) {
			w := readyWorld(t, setup{nodes: 9, seed: testenv.Seed(1), config: func(n *sim.Node) Config {
				if n.Index() < test.candidates {
					return Config{Expect: test.candidates}
				}
				return Config{}
			}})
			each(w.Nodes(), (*sim.Node).Crash)
			w.run(time.Second) // a datagram from before the cut would tell a new process that its cluster runs
			back := slices.Clone(w.Nodes()[:test.returning])
			each(back, (*sim.Node).Start)
			w.run(30 * time.Second)
			for _, n := range back {
				if got := n.View().Freshness; got != test.want {
					t.Fatalf("the view of %v is %v, want %v\n%s", n, got, test.want, w.describe())
				}
			}
		})
	}
}
