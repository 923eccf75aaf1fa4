package nodetest_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/clusterstatetest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

var restartSeeds = flag.Int("restart-seeds", 12, "number of random seeds for each kind of restart")

func TestSimulatedRestartOfTheSeeds(t *testing.T) {
	testenv.Slow(t)
	testRestartOfTheSeeds(t, 2)
}

func TestSimulatedRestartOfTheSeedsInManyRuns(t *testing.T) {
	testenv.Long(t)
	testRestartOfTheSeeds(t, *restartSeeds)
}

// testRestartOfTheSeeds restarts all nodes that can begin a cluster, on a sound network, while the others keep running.
func testRestartOfTheSeeds(t *testing.T, runs int) {
	for _, kind := range []struct {
		name     string
		several  bool
		hasFiles bool
	}{{"first host", false, false}, {"first host with files", false, true}, {"all seeds", true, false}, {"all seeds with files", true, true}} {
		t.Run(kind.name, func(t *testing.T) {
			sim.Seeds(t, runs, func(t *testing.T, seed uint64) {
				t.Parallel()
				random := rand.New(rand.NewPCG(seed, seed))
				members, seeds := 3+random.IntN(18), 1
				if kind.several {
					seeds = min(2+random.IntN(2), members-1)
				}
				newRestartTrial(t, sim.Options{Nodes: members, SeedNodes: seeds, Seed: seed}, kind.hasFiles).run(t, random)
			})
		})
	}
}

// restartTrial is a cluster with rosters, and a counter in cluster state.
type restartTrial struct {
	*sim.Cluster
	seeds, others []*sim.Node
	processes     map[*sim.Node]*restartProcess
}

type restartProcess struct {
	roster  *hearsay.RosterView[hearsay.Metadata]
	store   *clusterstate.Store
	counter *clusterstate.Counter
}

func newRestartTrial(t *testing.T, options sim.Options, hasFiles bool) *restartTrial {
	trial := &restartTrial{processes: map[*sim.Node]*restartProcess{}}
	config, stored := hearsay.Config{Roles: []string{"web"}}, clusterstate.Config{}
	if hasFiles {
		config.StateFile, stored.File = "state", "kv"
	}
	options.Config = func(int) hearsay.Config { return config }
	options.Main = func(n *sim.Node) error { return trial.startProcess(n, stored) }
	var err error
	if trial.Cluster, err = sim.New(options); err != nil {
		t.Fatal(err)
	}
	trial.seeds, trial.others = trial.Nodes()[:options.SeedNodes], trial.Nodes()[options.SeedNodes:]
	return trial
}

func (r *restartTrial) startProcess(n *sim.Node, stored clusterstate.Config) (err error) {
	p := new(restartProcess)
	r.processes[n] = p
	if p.store, err = clusterstatetest.Open(n, stored); err != nil {
		return err
	}
	p.counter = clusterstate.NewCounter(clusterstate.Bind(p.store, "test.State"), clusterstate.Field[int64]{Name: "count", Number: 1})
	return followRosters(n, func(roster *hearsay.RosterView[hearsay.Metadata]) { p.roster = roster })
}

func followRosters(n hearsay.AnyNode, handle func(*hearsay.RosterView[hearsay.Metadata])) error {
	rosters, err := hearsay.Rosters(context.Background(), n, n.Metadata())
	if err == nil {
		n.Go(func() {
			for roster := range rosters {
				handle(roster)
			}
		})
	}
	return err
}

func (r *restartTrial) run(t *testing.T, random *rand.Rand) {
	succeed(t, r.Run(10*time.Second))
	succeed(t, r.processes[r.others[0]].counter.Add(1))
	succeed(t, r.Run(2*time.Second))
	r.Always("no empty answer", r.checkAnswers)

	upTo := func(limits ...time.Duration) time.Duration {
		return time.Duration(random.Int64N(int64(limits[random.IntN(len(limits))])))
	}
	stop := (*sim.Node).Crash
	if random.IntN(2) == 0 {
		stop = (*sim.Node).Leave
	}
	for _, n := range r.seeds {
		stop(n)
	}
	for _, n := range r.seeds {
		succeed(t, r.Until(func() bool { return !n.Running() }, time.Minute))
	}
	succeed(t, r.Run(upTo(time.Millisecond, 6*time.Second, 30*time.Second, 90*time.Second)))
	for _, n := range r.seeds {
		n.Start()
		succeed(t, r.Run(upTo(time.Millisecond, 2*time.Second)))
	}
	succeed(t, r.Run(15*time.Second))
	for n, p := range r.processes {
		if p.roster == nil || p.roster.Stale() || p.roster.Len() != len(r.Nodes()) || !p.store.IsLoaded() {
			t.Errorf("in the end, %v is loaded: %v, with the %v %v", n, p.store.IsLoaded(), n.View().Freshness, n.View())
		}
	}
}

// checkAnswers returns an error if a seed answers without the counter, or without a member that has kept running.
func (r *restartTrial) checkAnswers() error {
	for _, n := range r.seeds {
		p := r.processes[n]
		if n.Running() && p.store.IsLoaded() && p.counter.Get() != 1 {
			return fmt.Errorf("%v is loaded, and counts %d", n, p.counter.Get())
		}
		if !n.Running() || p.roster == nil {
			continue
		}
		for _, other := range r.others {
			if !routesTo(p.roster, other.ID()) {
				return fmt.Errorf("the roster of %v lacks %v or its role", n, other)
			}
		}
	}
	return nil
}

func routesTo(roster *hearsay.RosterView[hearsay.Metadata], id string) bool {
	m, ok := roster.Get(id)
	return ok && m.Available() && len(m.State.Roles) == 1
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestSimulatedMemberEndsItsDelayWhenItIsNeeded(t *testing.T) {
	testenv.Slow(t)
	for name, change := range map[string]func(r *restartTrial){
		"too few restart for a current view": func(r *restartTrial) {
			for _, n := range r.others[1:] {
				n.Crash()
			}
			for _, n := range r.seeds {
				n.Restart()
			}
		},
		"all others leave": func(r *restartTrial) {
			for _, n := range slices.Concat(r.seeds, r.others[1:]) {
				n.Leave()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
				r := newRestartTrial(t, sim.Options{Nodes: 6, SeedNodes: 2, Seed: seed}, true)
				flapping := r.others[0]
				isBack := func() bool {
					self, _ := flapping.View().Get(flapping.ID())
					return !self.Returning
				}
				succeed(t, r.Run(40*time.Second))
				for range 4 { // the last delay is two minutes, and so outlasts the test
					succeed(t, r.Run(10*time.Second))
					succeed(t, r.Until(isBack, 3*time.Minute))
					succeed(t, r.Run(10*time.Second))
					r.Split(r.others[:1])
					succeed(t, r.Run(12*time.Second))
					r.Heal()
				}
				succeed(t, r.Run(40*time.Second))
				if isBack() {
					t.Fatal("the member is not needed, but has returned")
				}
				change(r)
				isCurrent := func(n *sim.Node) bool { return !n.Running() || n.View().Freshness == hearsay.FreshnessCurrent }
				succeed(t, r.Until(func() bool { return isBack() && isCurrent(r.seeds[0]) }, time.Minute))
			})
		})
	}
}
