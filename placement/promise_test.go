package placement_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

const (
	promisedShards = 8
	// settleTime is twice the longest time after a split until each shard has a holder.
	settleTime = 30 * time.Second
)

// belief is what a service has been told last. It outlives the process of its agent.
type belief struct {
	node  *sim.Node
	fence uint64
	until time.Duration
}

// services is a cluster of agents whose services ask for all shards all the time. n0 is a Go member, which uses Fence.
type services struct {
	*sim.Cluster
	t          *testing.T
	placements map[*sim.Node]*placement.Shards
	beliefs    [promisedShards]belief
}

func startServices(t *testing.T, nodes int, seed uint64) *services {
	s := &services{t: t, placements: map[*sim.Node]*placement.Shards{}}
	var err error
	s.Cluster, err = sim.New(sim.Options{Nodes: nodes, Seed: seed, Main: func(n *sim.Node) (err error) {
		group, err := quorum.Start(n, quorum.Config{Expect: nodes, Dir: "data"})
		if err == nil {
			s.placements[n], err = placement.Start(n, placement.Config{Shards: promisedShards, Quorum: group})
		}
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	s.Always("one service for each key", s.ask)
	s.settle()
	return s
}

// ask asks each node for each shard. It fails if one holds a shard while the answer of another is valid, or if the token
// does not rise.
func (s *services) ask() error {
	for _, n := range s.Nodes() {
		if !n.Running() || n.Paused() || s.placements[n] == nil {
			continue
		}
		for shard, last := range s.beliefs {
			fence, valid := s.placements[n].Fence(shard), time.Duration(0)
			if n.Index() > 0 {
				fence, valid = s.placements[n].Promise(shard)
			}
			switch {
			case fence == 0:
			case last.node != n && s.Now() < last.until:
				return fmt.Errorf("%v holds shard %d, and the service of %v believes so for another %v", n, shard, last.node, last.until-s.Now())
			case last.node != n && fence <= last.fence:
				return fmt.Errorf("%v holds shard %d with the token %d, after %v with %d", n, shard, fence, last.node, last.fence)
			default:
				// The clock of the service is 10 % slow.
				s.beliefs[shard] = belief{n, fence, max(last.until, s.Now()+valid*10/9+1)}
			}
		}
	}
	return nil
}

// settle runs until a running process has answered for each shard, and then until the voters are chosen.
func (s *services) settle() {
	s.t.Helper()
	s.run(time.Second)
	if err := s.Until(func() bool {
		for _, b := range s.beliefs {
			if b.until < s.Now() || !b.node.Running() {
				return false
			}
		}
		return true
	}, settleTime); err != nil {
		s.t.Fatal(err)
	}
	s.run(4 * time.Second)
}

func (s *services) run(d time.Duration) {
	s.t.Helper()
	if err := s.Run(d); err != nil {
		s.t.Fatal(err)
	}
}

// restart starts an agent after a time.
func (s *services) restart(n *sim.Node, after time.Duration) {
	s.At(s.Now()+after, n.Start)
}

// leave ends an agent as a signal does, with a time for the drain.
func (s *services) leave(n *sim.Node, drain time.Duration, then func()) {
	n.Go(func() {
		_ = n.Drain(n.Context(drain))
		_ = n.LeaveAndWait(n.Context(5 * time.Second))
		then()
	})
}

func setHealth(n *sim.Node, health hearsay.Health) {
	if n.Running() && !n.Paused() {
		_ = n.SetHealth(health)
	}
}

// In each case, the shards of an agent move as fast as they can.
func TestSimulatedQuorumPromisesOutlastWhatAnAgentDoes(t *testing.T) {
	for name, event := range map[string]func(*services, *sim.Node){
		"failed check": func(_ *services, n *sim.Node) { setHealth(n, hearsay.HealthUnhealthy) },
		"check that fails twice": func(s *services, n *sim.Node) {
			setHealth(n, hearsay.HealthUnhealthy)
			s.run(100 * time.Millisecond)
			setHealth(n, hearsay.HealthHealthy)
			s.run(450 * time.Millisecond)
			setHealth(n, hearsay.HealthUnhealthy)
		},
		"leave":                 func(s *services, n *sim.Node) { s.leave(n, 5*time.Second, func() {}) },
		"leave without a drain": func(s *services, n *sim.Node) { s.leave(n, 0, func() {}) },
		"crash":                 func(_ *services, n *sim.Node) { n.Crash() },
		"quick restart with a failed check": func(s *services, n *sim.Node) {
			n.Crash()
			n.Start()
			s.run(0)
			setHealth(n, hearsay.HealthUnhealthy)
		},
		"pause": func(_ *services, n *sim.Node) { n.Pause(time.Minute) },
		"cut":   func(_ *services, n *sim.Node) { n.CutOff(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, *quorumSeeds, func(t *testing.T, seed uint64) {
				s := startServices(t, 3, seed)
				n := s.Node("n2")
				isBelieved := func() bool {
					return slices.ContainsFunc(s.beliefs[:], func(b belief) bool { return b.node == n })
				}
				if !isBelieved() {
					t.Fatalf("%v holds no shard", n)
				}
				event(s, n)
				if err := s.Until(func() bool { return !isBelieved() }, settleTime); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

func TestSimulatedQuorumPromisesOutlastRandomFaults(t *testing.T) {
	testenv.Long(t)
	for _, nodes := range []int{2, 5} {
		sim.Seeds(t, *quorumSeeds, func(t *testing.T, seed uint64) {
			s := startServices(t, nodes, seed)
			// A process that starts behind a cut is a cluster of its own, so the faults come in two phases.
			soon := func(d time.Duration) time.Duration { return d / 100 }
			flap := func(n *sim.Node, d time.Duration) {
				setHealth(n, hearsay.HealthUnhealthy)
				s.At(s.Now()+soon(d), func() { setHealth(n, hearsay.HealthHealthy) })
			}
			s.Disturb(5*time.Minute, flap,
				func(n *sim.Node, d time.Duration) {
					if n.Running() {
						n.Crash()
						s.restart(n, soon(d))
					}
				},
				func(n *sim.Node, d time.Duration) { s.leave(n, soon(d), func() { s.restart(n, 0) }) })
			s.run(6 * time.Minute)
			s.Disturb(5*time.Minute, flap, (*sim.Node).Pause, (*sim.Node).CutOff, (*sim.Node).CutOffOneWay, (*sim.Node).SplitOff)
			s.run(6 * time.Minute)
			s.settle()
		})
	}
}
