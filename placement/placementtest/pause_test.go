package placementtest_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/sim"
)

// store is a service on a simulated cluster that keeps one value per member, as placement/doc.go
// describes: a new owner copies the value from the first one, and a member that is no owner drops it.
type store struct {
	*sim.Cluster
	data map[string]string
	open map[string]*placement.Shards
}

func newStore(t *testing.T, nodes int, seed uint64) *store {
	t.Helper()
	s := &store{data: map[string]string{}, open: map[string]*placement.Shards{}}
	c, err := sim.New(sim.Options{Nodes: nodes, Seed: seed, Main: func(n *sim.Node) (err error) {
		s.open[n.ID()], err = follow(n, placement.Config{Shards: 1, Handover: time.Minute}, func(c placement.Change) {
			switch {
			case !slices.Contains(c.To, n.ID()):
				delete(s.data, n.ID())
			case !slices.Contains(c.From, n.ID()):
				s.data[n.ID()] = s.data[c.To[0]]
				n.After(0, func() { s.open[n.ID()].SetReady(c.Shard) })
			}
		})
		return err
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	s.Cluster = c
	return s
}

func (s *store) run(t *testing.T, d time.Duration) {
	t.Helper()
	if err := s.Run(d); err != nil {
		t.Fatal(err)
	}
}

// awaySeeds is the number of runs of each case.
const awaySeeds = 2

// While the first owner of a value is away, another member takes over and stores a new value. The first
// owner must not bring its old value back.
func TestOwnerThatWasAwayLosesNoWrite(t *testing.T) {
	testenv.Slow(t)
	for _, away := range []struct {
		name  string
		begin func(s *store, owner, mate *sim.Node, d time.Duration)
	}{
		{"paused", func(_ *store, owner, _ *sim.Node, d time.Duration) { owner.Pause(d) }},
		// The clock of its process stands still too, so it notices nothing.
		{"host suspended", func(_ *store, owner, _ *sim.Node, d time.Duration) { owner.Sleep(d) }},
		// Its mate answers, so it notices no silence.
		{"split", func(s *store, owner, mate *sim.Node, d time.Duration) {
			s.Split([]*sim.Node{owner, mate})
			s.At(s.Now()+d, s.Heal)
		}},
	} {
		for _, nodes := range []int{3, 5} {
			for _, d := range []time.Duration{5500 * time.Millisecond, 8 * time.Second, 20 * time.Second} {
				if away.name == "split" && (nodes == 3 || d < 20*time.Second) {
					continue // the owner is on the larger side, or the others have not taken over yet
				}
				for seed := range uint64(awaySeeds) {
					t.Run(fmt.Sprintf("%s, %d nodes, %v, seed %d", away.name, nodes, d, testenv.Seed(seed+1)), func(t *testing.T) {
						s := newStore(t, nodes, testenv.Seed(seed+1))
						s.run(t, 10*time.Second)
						owner := s.Node(s.open["n0"].Owner(nil))
						others := slices.DeleteFunc(slices.Clone(s.Nodes()), func(n *sim.Node) bool { return n == owner })
						s.data[owner.ID()] = "old"
						away.begin(s, owner, others[0], d)
						s.run(t, d-100*time.Millisecond)
						next := s.open[others[1].ID()].Owner(nil)
						if next == owner.ID() {
							t.Fatal("no other member has taken over")
						}
						s.data[next] = "new"
						s.run(t, 20*time.Second)
						for _, n := range s.Nodes() {
							if owner := s.open[n.ID()].Owner(nil); s.data[owner] != "new" {
								t.Errorf("%s reads %q from %s", n.ID(), s.data[owner], owner)
							}
						}
					})
				}
			}
		}
	}
}
