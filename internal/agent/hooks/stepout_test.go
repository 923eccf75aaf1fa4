package hooks

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// watchedCluster has the same handlers on all its nodes.
type watchedCluster struct {
	*sim.Cluster
	t *testing.T
	// changes has the kinds of changes after the cluster has formed, for keys such as "alert at n0 for n1".
	changes map[string][]string
	// lists has the IDs of the members of the last run, for keys such as "list at n0".
	lists map[string][]string
}

func simulateWatchers(t *testing.T, seed uint64, size int) *watchedCluster {
	w := &watchedCluster{t: t, changes: map[string][]string{}, lists: map[string][]string{}}
	hooks := []Hook{webHook(t, "alert", "died", "left"), webHook(t, "list", "joined", "died"), webHook(t, "failover")}
	start := func(n *sim.Node) error {
		NewSet(t.Context(), n, func(_ context.Context, p program.Program, job program.Job) (program.Result, error) {
			w.record(fmt.Sprint(p, " at ", n.ID()), decode(t, job))
			return program.Result{}, nil
		}).Replace(hooks)
		return nil
	}
	web := func(int) hearsay.Config { return hearsay.Config{Roles: []string{"web"}} }
	var err error
	if w.Cluster, err = sim.New(sim.Options{Nodes: size, Seed: seed, Config: web, Main: start}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	w.run(20 * time.Second)
	clear(w.changes)
	return w
}

func (w *watchedCluster) record(handler string, in input) {
	for _, c := range in.Changes {
		key := handler + " for " + c.Member.ID
		w.changes[key] = append(w.changes[key], c.Kinds...)
	}
	w.lists[handler] = idsOf(in.Members)
}

func idsOf(all []members.Member) (ids []string) {
	for _, m := range all {
		ids = append(ids, m.ID)
	}
	return ids
}

func (w *watchedCluster) run(d time.Duration) {
	w.t.Helper()
	if err := w.Run(d); err != nil {
		w.t.Fatal(err)
	}
}

// The isolated hosts find each other first. They step out only when they meet the others, long after their return.
func TestSimulatedHealInStagesCausesNoSecondDeath(t *testing.T) {
	testenv.Slow(t)
	for _, isolated := range []int{2, 3} {
		t.Run(fmt.Sprint(isolated, " of 5"), func(t *testing.T) {
			sim.Seeds(t, 3, func(t *testing.T, seed uint64) { testHealInStages(t, seed, isolated) })
		})
	}
}

func testHealInStages(t *testing.T, seed uint64, isolated int) {
	w := simulateWatchers(t, seed, 5)
	nodes := w.Nodes()
	var sides [][]*sim.Node
	for _, n := range nodes[:isolated] {
		sides = append(sides, []*sim.Node{n})
	}
	w.Split(sides...)
	w.run(30 * time.Second)
	w.Split(nodes[:isolated])
	w.run(30 * time.Second)
	w.Heal()
	w.run(40 * time.Second)
	for key, kinds := range w.changes {
		if strings.Count(fmt.Sprint(kinds), "died") > 1 {
			t.Errorf("%s has got %q", key, kinds)
		}
	}
	for _, n := range nodes {
		if got := w.changes["alert at n0 for "+n.ID()]; slices.Equal(got, []string{"died"}) == (n.ID() == "n0") {
			t.Errorf("the alert at n0 has got %q for %v", got, n)
		}
	}
}

// A host whose link keeps failing stays out for longer each time. It must give up its work, but not page for itself.
func TestSimulatedHostThatStaysOutGetsNoDeathOfItself(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		w := simulateWatchers(t, seed, 3)
		for range 3 {
			w.Nodes()[0].CutOff(25 * time.Second)
			w.run(time.Minute)
		}
		wantOwnEntry := func(want bool) {
			t.Helper()
			for _, handler := range []string{"list at n0", "failover at n0"} {
				if got := w.lists[handler]; slices.Contains(got, "n0") != want {
					t.Errorf("%s has the members %q", handler, got)
				}
			}
		}
		wantOwnEntry(false)
		w.run(3 * time.Minute)
		wantOwnEntry(true)
		for _, handler := range []string{"list", "failover"} {
			if got := w.changes[handler+" at n0 for n0"]; slices.Contains(got, "died") || !slices.Contains(got, "left") {
				t.Errorf("%s has got %q for its own node", handler, got)
			}
		}
		if got := w.changes["alert at n0 for n0"]; len(got) > 0 {
			t.Errorf("the alert has got %q for its own node", got)
		}
	})
}

func TestSimulatedMemberThatStepsOutForLongDies(t *testing.T) {
	testenv.Slow(t)
	sim.Seeds(t, 3, func(t *testing.T, seed uint64) {
		w := simulateWatchers(t, seed, 5)
		lossy := w.Nodes()[4]
		w.SetLink(lossy, nil, sim.Link{Loss: 0.5})
		w.SetLink(nil, lossy, sim.Link{Loss: 0.5})
		hasDied := func() bool { return slices.Contains(w.changes["alert at n0 for n4"], "died") }
		if err := w.Until(hasDied, 10*time.Minute); err != nil {
			t.Fatal(err)
		}
	})
}
