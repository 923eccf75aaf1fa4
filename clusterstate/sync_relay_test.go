package clusterstate

import (
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestBlockedLinkWithADetourIsNoDifference(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		for _, nodes := range []int{3, 4, 9} {
			r := newRig(t, sim.Options{Nodes: nodes, Seed: seed}, nil)
			blocked := r.store(0).peers[0]
			r.Cut(r.node(0), r.Node(blocked.id))
			r.Cut(r.Node(blocked.id), r.node(0))
			r.write(0, setOp(0, 1))
			r.must(r.Run(3 * troubleSeconds * time.Second))
			if !areStoresEqual(r.stores) || blocked.problemSeconds < troubleSeconds {
				t.Fatal("want equal stores, and a link that keeps failing")
			}
			for i := range nodes {
				problem := r.finding(i, "clusterstate-differs")
				if problem != "" {
					t.Errorf("member %d of %d: %s", i, nodes, problem)
				}
			}
		}
	})
}

// Member 4 takes no part, and keeps the others in one cluster.
func TestBlockedLinksWithoutADetourAreADifference(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		for _, apart := range []int{1, 2} {
			r := newRig(t, sim.Options{Nodes: 5, Seed: seed}, func(i int) (Config, bool) { return Config{}, i != 4 })
			for _, a := range r.Nodes()[:apart] {
				for _, b := range r.Nodes()[apart:4] {
					r.Cut(a, b)
					r.Cut(b, a)
				}
			}
			r.write(3, setOp(0, 1))
			r.must(r.Run(3 * troubleSeconds * time.Second))
			for i := range 4 {
				if !strings.Contains(r.finding(i, "clusterstate-differs"), "can differ") {
					t.Errorf("with %d apart, member %d reports no difference", apart, i)
				}
			}
		}
	})
}
