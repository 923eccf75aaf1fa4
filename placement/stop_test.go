package placement_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// stopping is a simulated cluster. Its members load each shard in half a second, and stop.
type stopping struct {
	*sim.Cluster
	t      *testing.T
	shards map[string]*placement.Shards // by node ID
	data   map[string]map[int]bool      // the loaded shards, by node ID
	took   map[string]time.Duration     // the time of each stop
	errs   map[string]error
}

func startStopping(t *testing.T, options sim.Options, config placement.Config) *stopping {
	t.Helper()
	s := &stopping{
		t: t, shards: map[string]*placement.Shards{}, data: map[string]map[int]bool{},
		took: map[string]time.Duration{}, errs: map[string]error{},
	}
	options.Main = func(n *sim.Node) (err error) {
		data := map[int]bool{}
		s.data[n.ID()] = data
		s.shards[n.ID()], err = follow(n, config, func(change placement.Change) {
			if !slices.Contains(change.To, n.ID()) {
				delete(data, change.Shard)
			} else if !slices.Contains(change.From, n.ID()) {
				n.After(500*time.Millisecond, func() {
					data[change.Shard] = true
					s.shards[n.ID()].SetReady(change.Shard)
				})
			}
		})
		return err
	}
	var err error
	if s.Cluster, err = sim.New(options); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	s.run(10 * time.Second)
	return s
}

func (s *stopping) run(d time.Duration) {
	s.t.Helper()
	if err := s.Run(d); err != nil {
		s.t.Fatal(err)
	}
}

// drainAndLeave stops a node as a program does.
func drainAndLeave(ctx context.Context, n hearsay.AnyNode) error {
	return errors.Join(n.Drain(ctx), n.LeaveAndWait(ctx))
}

// stop stops a member, with a time limit of a minute.
func (s *stopping) stop(n *sim.Node) {
	n.Go(func() {
		from := s.Now()
		s.errs[n.ID()] = drainAndLeave(n.Context(time.Minute), n)
		s.took[n.ID()] = s.Now() - from
	})
}

// expect waits until all given members have stopped, and checks that none took longer than limit.
func (s *stopping) expect(limit time.Duration, nodes ...*sim.Node) {
	s.t.Helper()
	s.run(limit + time.Second)
	for _, n := range nodes {
		if took, ok := s.took[n.ID()]; !ok || took > limit || s.errs[n.ID()] != nil || n.Running() {
			s.t.Errorf("%v: stopped %v after %v: %v", n, ok, took, s.errs[n.ID()])
		}
	}
}

func TestMembersStopAtOnce(t *testing.T) {
	sim.Seeds(t, 10, func(t *testing.T, seed uint64) {
		config := placement.Config{Shards: 32, Copies: 1 + int(seed%2), Handover: time.Duration(seed%3) * time.Minute}
		s := startStopping(t, sim.Options{Nodes: 1 + int(seed%5), Seed: seed}, config)
		for _, n := range s.Nodes() {
			s.stop(n)
		}
		s.expect(5*time.Second, s.Nodes()...)
	})
}

// Each member gives its data to the others. The last one has no successor.
func TestMembersStopOneAfterTheOther(t *testing.T) {
	sim.Seeds(t, 4, func(t *testing.T, seed uint64) {
		s := startStopping(t, sim.Options{Nodes: 4, Seed: seed}, placement.Config{Shards: 32, Handover: time.Minute})
		for i, n := range s.Nodes() {
			s.stop(n)
			s.expect(5*time.Second, n)
			for shard := range 32 {
				isLoaded := func(n *sim.Node) bool { return n.Running() && s.data[n.ID()][shard] }
				if i < 3 && !slices.ContainsFunc(s.Nodes(), isLoaded) {
					t.Fatalf("after the end of %v, no member has the data of shard %d", n, shard)
				}
			}
		}
		if last := s.took["n3"]; last > time.Second {
			t.Errorf("the last member took %v", last)
		}
	})
}

// Members stop at random times, while others are unhealthy, excluded or restarting.
func TestMembersStopInAnyOrder(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 10, func(t *testing.T, seed uint64) {
		config := placement.Config{Shards: 16, Handover: time.Minute, Filter: placement.Role("owner")}
		s := startStopping(t, sim.Options{Nodes: 6, Seed: seed, Config: func(node int) hearsay.Config {
			if node < 4 {
				return hearsay.Config{Roles: []string{"owner"}}
			}
			return hearsay.Config{}
		}}, config)
		if err := s.Node("n1").SetHealth(hearsay.HealthUnhealthy); err != nil {
			t.Fatal(err)
		}
		for _, n := range s.Nodes() {
			s.At(s.Now()+time.Duration(s.Rand().Int64N(int64(3*time.Second))), func() { s.stop(n) })
		}
		s.expect(10*time.Second, s.Nodes()...)
	})
}

func TestStopLeavesWhenContextEnds(t *testing.T) {
	s := startStopping(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, placement.Config{Shards: 32, Handover: time.Hour})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	stop := func(n *sim.Node, ctx context.Context, want string, cause error) {
		t.Helper()
		isDone := false
		n.Go(func() {
			err := drainAndLeave(ctx, n)
			if !errors.Is(err, cause) || !strings.Contains(err.Error(), want) {
				t.Errorf("%v: got %v, want %s: %v", n, err, want, cause)
			}
			isDone = true
		})
		s.run(10 * time.Second)
		if m, _ := s.Node("n0").View().Get(n.ID()); !isDone || m.Status != hearsay.StatusRemoved {
			t.Errorf("%v is %v, and has stopped: %v", n, m.Status, isDone)
		}
	}
	stop(s.Node("n1"), ended, "still owns shards", context.Canceled)
	added := s.Add("busy")
	s.run(10 * time.Second)
	s.shards["n0"], s.shards["n2"] = s.shards["busy"], s.shards["busy"] // their services never report that they are ready
	stop(added, added.Context(5*time.Second), "still owns shards", context.DeadlineExceeded)
}

func TestStopOfNodeWithoutShards(t *testing.T) {
	s := startStopping(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1), Config: func(node int) hearsay.Config {
		return hearsay.Config{Observer: node == 2}
	}, SeedNodes: 1}, placement.Config{Shards: 8, Handover: time.Minute})
	s.Cut(nil, s.Add("alone")) // it never joins
	s.run(time.Second)
	stopped := []*sim.Node{s.Node("n2"), s.Node("alone")}
	for _, n := range stopped {
		s.stop(n)
	}
	s.expect(time.Second, stopped...)
}

// The nodes run with their goroutines.
func TestRealMembersStopAtOnce(t *testing.T) {
	withMembers(t, "a b c", func(t *testing.T, members []member) {
		var all []*placement.Shards
		for _, m := range members {
			all = append(all, m.open(t, placement.Config{Shards: 64, Handover: time.Second}))
		}
		for _, shards := range all {
			awaitOwners(t, shards, "a", "b", "c")
			if err := shards.WaitSettled(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second) // virtual time
		defer cancel()
		var stops sync.WaitGroup
		for _, m := range members {
			stops.Go(func() {
				if err := drainAndLeave(ctx, m.Node); err != nil {
					t.Errorf("%s: %v", m.ID(), err)
				}
			})
		}
		stops.Wait()
	})
}

// A member that is cut off cannot tell the others the new owners.
func TestIsolatedMemberStops(t *testing.T) {
	s := startStopping(t, sim.Options{Nodes: 3, Seed: testenv.Seed(1)}, placement.Config{Shards: 8})
	n := s.Node("n0")
	s.Split([]*sim.Node{n})
	s.stop(n)
	s.run(time.Minute)
	if took := s.took["n0"]; !errors.Is(s.errs["n0"], hearsay.ErrLeaveUnconfirmed) || took > 40*time.Second {
		t.Errorf("got %v after %v", s.errs["n0"], took)
	}
}
