package placement_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

// owners is a simulated cluster whose nodes run a quorum, and a placement that does not use it.
type owners struct {
	*sim.Cluster
	t      *testing.T
	shards map[*sim.Node]*placement.Shards
	log    strings.Builder
}

func startOwners(t *testing.T, nodes int) *owners {
	o := &owners{t: t, shards: map[*sim.Node]*placement.Shards{}}
	var err error
	o.Cluster, err = sim.New(sim.Options{Nodes: nodes, Seed: testenv.Seed(1), Log: &o.log, Main: func(n *sim.Node) (err error) {
		if _, err = quorum.Start(n, quorum.Config{Expect: nodes}); err == nil {
			o.shards[n], err = placement.Start(n, placement.Config{Shards: 16})
		}
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(o.Close)
	o.run(20 * time.Second)
	return o
}

func (o *owners) run(d time.Duration) {
	o.t.Helper()
	if err := o.Run(d); err != nil {
		o.t.Fatal(err)
	}
}

// The node runs a quorum, but the program has not passed it on. A member that changes sides in a long partition is part of two
// majorities in turn.
func TestPlacementWithoutQuorumHasNoTwoHolders(t *testing.T) {
	testenv.Slow(t)
	o := startOwners(t, 5)
	check := func() {
		t.Helper()
		for shard := range 16 {
			var holders []*sim.Node
			for _, n := range o.Nodes() {
				if o.shards[n].HoldsShard(shard) {
					holders = append(holders, n)
				}
			}
			if len(holders) > 1 {
				t.Fatalf("%v hold shard %d", holders, shard)
			}
		}
	}
	check()
	o.Split(o.Nodes()[:2])
	o.run(11 * time.Minute)
	o.Heal()
	o.Split(o.Nodes()[:3]) // n2 changes sides
	for range 120 {
		o.run(time.Second)
		check()
	}
}

func TestAskingForALeaseWithoutQuorumIsAFinding(t *testing.T) {
	for name, holds := range map[string]func(*placement.Shards) bool{
		"Holds":      func(s *placement.Shards) bool { return s.Holds([]byte("key")) },
		"HoldsShard": func(s *placement.Shards) bool { return s.HoldsShard(0) },
		"Fence":      func(s *placement.Shards) bool { return s.Fence(0) != 0 },
		"Promise":    func(s *placement.Shards) bool { fence, _ := s.Promise(0); return fence != 0 },
	} {
		t.Run(name, func(t *testing.T) {
			const kind = "lease_without_quorum"
			o := startOwners(t, 1)
			n := o.Node("n0")
			s := o.shards[n]
			if s.Owner(nil) != "n0" || s.LastGoodTable().Owner(nil) != "n0" || s.HasLeases() || findingOf(n, kind) != "" {
				t.Errorf("the owner is %q, and the finding %q", s.Owner(nil), findingOf(n, kind))
			}
			for range 3 {
				if holds(s) {
					t.Error("the member holds a shard")
				}
				o.run(10 * time.Second)
			}
			found, lines := findingOf(n, kind), strings.Count(o.log.String(), "finding="+kind)
			if !strings.Contains(found, "set placement.Config.Quorum") || lines != 1 {
				t.Errorf("the finding is %q, and the log has it %d times", found, lines)
			}
			if allocations := testing.AllocsPerRun(10, func() { holds(s) }); allocations > 0 {
				t.Errorf("%v allocations", allocations)
			}
			if s.Close(); findingOf(n, kind) != "" {
				t.Error("the finding outlasts the placement")
			}
		})
	}
}

func TestLastGoodTableFollowsTheSideThatTakesOver(t *testing.T) {
	testenv.Slow(t)
	// The first member, or the first half, is split off. want has the number of members to which each routes.
	for _, want := range [][]int{{1, 2}, {3, 2, 2}, {2, 2, 2, 2}, {5, 5, 3, 3, 3}} {
		t.Run(fmt.Sprint(len(want), " members"), func(t *testing.T) {
			o := startOwners(t, len(want))
			o.Split(o.Nodes()[:len(want)/2])
			for range 2 {
				o.run(time.Minute)
				for i, n := range o.Nodes() {
					if got := o.shards[n].LastGoodTable().Members(); len(got) != want[i] {
						t.Errorf("at %v, %v routes to %v, want %d members", o.Now(), n, got, want[i])
					}
				}
			}
		})
	}
}
