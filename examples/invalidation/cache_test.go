package main

import (
	"context"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/sim"
)

// service is a simulated cluster, and its database.
type service struct {
	*sim.Cluster
	memoryDatabase
	t      *testing.T
	caches map[string]*cache
	// duringLoad runs once, while the result of a load is on its way.
	duringLoad func()
	loads      int
}

func (s *service) load(ctx context.Context, user string) (string, error) {
	s.loads++
	profile, err := s.memoryDatabase.load(ctx, user)
	if during := s.duringLoad; during != nil {
		s.duringLoad = nil
		during()
	}
	return profile, err
}

func (s *service) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *service) set(profile string) {
	s.must(s.caches["n0"].set(context.Background(), "ada", profile))
}

// expect reads on all members, which fills their caches.
func (s *service) expect(want string) {
	s.t.Helper()
	for id, c := range s.caches {
		if got, err := c.get(context.Background(), "ada"); got != want {
			s.t.Errorf("%s reads %q, want %q: %v", id, got, want, err)
		}
	}
}

// duringPartition changes the profile while the first members, with the writer, are cut off.
func duringPartition(side int) func(*service) {
	return func(s *service) {
		s.Split(s.Nodes()[:side])
		s.must(s.Run(30 * time.Second))
		s.expect("old")
		s.set("new")
		s.must(s.Run(15 * time.Second))
		s.Heal()
	}
}

var changes = map[string]func(*service){
	"no fault":                    func(s *service) { s.set("new") },
	"the writer is cut off":       duringPartition(1),
	"the writer is in a minority": duringPartition(2),
	"a reader is cut off":         duringPartition(4),
	"the writer restarts before it sends": func(s *service) {
		s.set("new")
		s.Node("n0").Restart()
	},
	"the invalidation overtakes a load": func(s *service) {
		s.caches["n1"].entries.Clear()
		s.duringLoad = func() {
			s.set("new")
			s.must(s.Run(time.Second))
		}
		_, err := s.caches["n1"].get(context.Background(), "ada")
		s.must(err)
	},
}

func TestSimulatedNoCacheStaysStale(t *testing.T) {
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
				s := &service{t: t, caches: map[string]*cache{}}
				var err error
				s.Cluster, err = sim.New(sim.Options{Nodes: 5, Seed: seed, Converged: true, Main: func(n *sim.Node) (err error) {
					s.caches[n.ID()], err = startCache(n, s)
					return err
				}})
				s.must(err)
				defer s.Close()
				s.set("old")
				s.must(s.Run(15 * time.Second))
				s.expect("old")
				s.expect("old")
				if s.loads != len(s.caches) {
					t.Errorf("%d loads, want one for each member", s.loads)
				}
				change(s)
				s.must(s.Until(func() bool { return s.Agreed() }, 10*time.Minute))
				s.must(s.Run(5 * time.Second))
				s.expect("new")
			})
		})
	}
}
