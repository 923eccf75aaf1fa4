package placement_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestSimulatedTwoHoldersThatMeetAreAFinding(t *testing.T) {
	testenv.Slow(t)
	split := func(h *holders, leader *sim.Node) {
		h.Split([]*sim.Node{leader, h.Nodes()[(leader.Index()+1)%5]})
	}
	for _, c := range []struct {
		name            string
		nodes           int
		withoutMajority bool
		fault           func(h *holders, leader *sim.Node)
		want            bool
	}{
		{"split", 5, false, split, false},
		{"pause", 3, false, func(_ *holders, leader *sim.Node) { leader.Pause(time.Minute) }, false},
		{"both sides hold", 5, true, split, true},
		{"split that moves", 3, false, func(h *holders, _ *sim.Node) {
			h.Split(h.Nodes()[2:])
			h.run(11 * time.Minute)
			h.Heal()
			h.Split(h.Nodes()[:1])
			h.run(time.Minute)
		}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
				h := &holders{t: t, shards: map[string]*placement.Shards{}, last: make([]holder, 1)}
				var err error
				h.Cluster, err = sim.New(sim.Options{Nodes: c.nodes, Seed: seed, Main: func(n *sim.Node) (err error) {
					n.ShiftClock(time.Duration(n.Index()) * time.Minute)
					h.shards[n.ID()], err = placement.Start(n, placement.Config{Shards: 1, HoldWithoutMajority: c.withoutMajority})
					return err
				}})
				if err != nil {
					t.Fatal(err)
				}
				defer h.Close()
				h.await(time.Minute, "start", h.areAllHeld)
				h.run(20 * time.Second)
				c.fault(h, h.Node(h.shards["n0"].Owner(nil)))
				h.run(time.Minute)
				held := h.held()
				h.Heal()
				h.run(2 * time.Minute)
				if got := slices.ContainsFunc(h.Nodes(), reportsTwoHolders); got != c.want {
					t.Errorf("with %d holders, the finding is raised: %v", held, got)
				}
			})
		})
	}
}

func reportsTwoHolders(n *sim.Node) bool {
	findings, _ := n.Findings()
	return slices.ContainsFunc(findings, func(f hearsay.Finding) bool { return f.Kind == "two_holders" })
}
