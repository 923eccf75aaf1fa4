package placement_test

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
)

var quorumSeeds = flag.Int("quorum-seeds", 1, "the number of seeds for each simulation with a quorum")

const (
	// repairLimit is the time after a repair in which a quorum must have all shards held.
	repairLimit = 15 * time.Second
	// settleLimit also covers a bootstrap, and a member that delays its return.
	settleLimit = 2 * time.Minute
)

// world is a simulated cluster whose processes have a quorum and a placement. OneHolder checks it at every instant.
type world struct {
	*sim.Cluster
	t *testing.T
	worldOptions
	shards  map[*sim.Node]*placement.Shards
	groups  map[*sim.Node]*quorum.Group
	holders placementtest.OneHolder
}

type worldOptions struct {
	sim.Options
	// config has 16 shards by default.
	config placement.Config
	// candidates is the number of nodes that may vote, or 0 for all.
	candidates int
	// serve runs in each process.
	serve func(*world, *sim.Node)
}

// newWorld returns a world in which each member holds its share.
func newWorld(t *testing.T, o worldOptions) *world {
	t.Helper()
	o.config.Shards = cmp.Or(o.config.Shards, 16)
	w := &world{
		t: t, worldOptions: o,
		shards: map[*sim.Node]*placement.Shards{}, groups: map[*sim.Node]*quorum.Group{},
	}
	o.Main, o.SeedNodes = w.start, o.Nodes
	if o.Config == nil {
		o.Config = func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} }
	}
	var err error
	if w.Cluster, err = sim.New(o.Options); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	w.Always("one holder", w.holders.Check)
	w.settle()
	w.run(5 * time.Second) // the voters are chosen
	return w
}

func (w *world) start(n *sim.Node) (err error) {
	expect := cmp.Or(w.candidates, w.Options.Nodes)
	if w.candidates > 0 && n.Index() >= w.candidates {
		expect = 0
	}
	if w.groups[n], err = quorum.Start(n, quorum.Config{Expect: expect}); err != nil {
		return err
	}
	config := w.config
	config.Quorum = w.groups[n]
	if w.shards[n], err = placement.Start(n, config); err != nil {
		return err
	}
	w.holders.Add(n, w.shards[n])
	if w.serve != nil {
		n.Go(func() { w.serve(w, n) })
	}
	return nil
}

func (w *world) running() []*sim.Node {
	return slices.DeleteFunc(slices.Clone(w.Nodes()), func(n *sim.Node) bool { return !n.Running() })
}

// holder returns the node that holds a shard, or nil.
func (w *world) holder(shard int) *sim.Node {
	for _, n := range w.Nodes() {
		if n.Running() && !n.Paused() && w.shards[n].HoldsShard(shard) {
			return n
		}
	}
	return nil
}

func (w *world) heldBy(nodes ...*sim.Node) (count int) {
	for shard := range w.config.Shards {
		if slices.Contains(nodes, w.holder(shard)) {
			count++
		}
	}
	return count
}

func (w *world) isAllHeld() bool { return w.heldBy(w.Nodes()...) == w.config.Shards }

// settle waits until all running members are owners, and hold their shares.
func (w *world) settle() {
	w.t.Helper()
	w.until("each member to hold its share", func() bool {
		running := w.running()
		if accept := w.config.Filter.Accept; accept != nil {
			running = slices.DeleteFunc(running, func(n *sim.Node) bool { return !accept(placement.Candidate{ID: n.ID()}) })
		}
		for _, n := range running {
			table := w.shards[n].Table()
			if members := table.Members(); len(members) != len(running) || members[len(members)-1].Weight == 0 || !table.Settled() {
				return false
			}
		}
		return w.isAllHeld()
	}, settleLimit)
}

func (w *world) run(d time.Duration) {
	w.t.Helper()
	if err := w.Run(d); err != nil {
		w.t.Fatalf("%v\n%s", err, w.describe())
	}
}

func (w *world) until(what string, condition func() bool, limit time.Duration) {
	w.t.Helper()
	if err := w.Until(condition, limit); err != nil {
		w.t.Fatalf("waiting for %s: %v\n%s", what, err, w.describe())
	}
}

// stop drains and stops nodes at the same time.
func (w *world) stop(nodes ...*sim.Node) {
	w.t.Helper()
	for _, n := range nodes {
		n.Go(func() {
			_ = n.Drain(n.Context(10 * time.Second)) // both can fail during a fault, and the node stops anyway
			_ = n.LeaveAndWait(n.Context(20 * time.Second))
		})
	}
	w.until("a clean stop", func() bool { return !slices.ContainsFunc(nodes, (*sim.Node).Running) }, settleLimit)
}

// forEachSeed runs a test in a new world with some nodes for each seed.
func forEachSeed(t *testing.T, nodes int, o worldOptions, test func(*testing.T, *world)) {
	sim.Seeds(t, *quorumSeeds, func(t *testing.T, seed uint64) {
		o := o
		o.Nodes, o.Seed = nodes, seed
		test(t, newWorld(t, o))
	})
}

// skewClocks sets the clocks hours apart.
func (w *world) skewClocks() {
	for i, hours := range w.Rand().Perm(len(w.Nodes())) {
		w.Nodes()[i].ShiftClock(time.Duration(hours) * time.Hour)
	}
}

func (w *world) describe() string {
	var b strings.Builder
	for _, n := range w.running() {
		s := w.shards[n]
		fmt.Fprintf(&b, "%v: holds %d, sees %d members and %d owners. %s\n",
			n, w.heldBy(n), n.View().Len(), len(s.Table().Members()), s.Explain())
	}
	return b.String()
}
