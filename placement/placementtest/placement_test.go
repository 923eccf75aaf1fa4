package placementtest_test

import (
	"context"
	"flag"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/placementtest"
	"github.com/hearsay-gossip/hearsay/sim"
)

var (
	seeds = flag.Uint64("seeds", 10, "number of seeds of TestNoShardHasTwoOwnersInOneEpoch")
	large = flag.Int("large", 200, "number of nodes in TestMembersOfALargeClusterAgreeSoon")
)

// cluster is a simulated cluster whose nodes open a placement.
type cluster struct {
	*sim.Cluster
	t        *testing.T
	shards   map[string]*placement.Shards // of the latest process, by node ID
	oneOwner placementtest.OneOwner
}

// maxFollowers limits the time of large clusters. Further nodes own shards, but do not compute the
// owners.
const maxFollowers = 20

// viewlessNode yields no views, so its placement does not follow the cluster.
type viewlessNode struct{ *sim.Node }

func (n viewlessNode) Views(ctx context.Context) iter.Seq[*hearsay.View] {
	return func(func(*hearsay.View) bool) { _ = n.WaitSignal(ctx, make(chan struct{})) }
}

// start starts a cluster. changed is called for each change of owners.
func start(t *testing.T, options sim.Options, config placement.Config, changed func(*sim.Node, placement.Change)) *cluster {
	t.Helper()
	c := &cluster{t: t, shards: map[string]*placement.Shards{}}
	options.Main = func(n *sim.Node) error {
		if i := n.Index(); i > maxFollowers && i < options.Nodes {
			_, err := placement.Start(viewlessNode{n}, config)
			return err
		}
		shards, err := follow(n, config, func(change placement.Change) {
			if changed != nil {
				changed(n, change)
			}
		})
		if err != nil {
			return err
		}
		c.shards[n.ID()] = shards
		c.oneOwner.Add(shards)
		return nil
	}
	var err error
	if c.Cluster, err = sim.New(options); err != nil {
		t.Fatal(err)
	}
	c.Always("one owner in each epoch", c.oneOwner.Check)
	return c
}

// agrees reports whether all running nodes that compute the owners have the same ones.
func (c *cluster) agrees() bool {
	var epochs []uint64
	for _, n := range c.Nodes() {
		if shards := c.shards[n.ID()]; n.Running() && shards != nil {
			epochs = append(epochs, shards.Epoch())
		}
	}
	return len(slices.Compact(epochs)) == 1
}

func (c *cluster) until(condition func() bool) {
	c.t.Helper()
	if err := c.Until(condition, 5*time.Minute); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) run(d time.Duration) {
	c.t.Helper()
	if err := c.Run(d); err != nil {
		c.t.Fatal(err)
	}
}

func TestMembersAgreeSoonAfterTheirViews(t *testing.T) {
	testenv.Slow(t)
	membersAgree(t, 3, 30)
}

func TestMembersOfALargeClusterAgreeSoon(t *testing.T) {
	testenv.Long(t)
	membersAgree(t, *large)
}

func membersAgree(t *testing.T, counts ...int) {
	for _, count := range counts {
		t.Run(fmt.Sprint(count, " nodes"), func(t *testing.T) {
			c := start(t, sim.Options{Nodes: count, Seed: testenv.Seed(1), Converged: true}, placement.Config{Shards: 64, Copies: 2}, nil)
			c.until(c.agrees)
			first := c.shards[c.Nodes()[0].ID()]
			for _, step := range []struct {
				name   string
				change func()
				isSeen func(view *hearsay.View) bool
			}{
				{"join", func() { c.Add("new").Start() }, func(v *hearsay.View) bool {
					m, _ := v.Get("new")
					return m.Available()
				}},
				{"leave", func() { c.Node("new").Leave() }, func(v *hearsay.View) bool { return v.Len() == count }},
				{"drain", func() { _ = c.Nodes()[1].SetHealth(hearsay.HealthUnhealthy) }, func(v *hearsay.View) bool {
					m, _ := v.Get(c.Nodes()[1].ID())
					return !m.Available()
				}},
				{"crash", func() { c.Nodes()[2].Crash() }, func(v *hearsay.View) bool { return v.Len() == count-1 }},
			} {
				before := first.Epoch()
				step.change()
				c.until(func() bool {
					for _, n := range c.Nodes() {
						if n.Running() && !step.isSeen(n.View()) {
							return false
						}
					}
					return true
				})
				since := c.Now()
				c.until(func() bool { return c.agrees() && first.Epoch() != before })
				t.Logf("%s: agreement %v after equal views", step.name, c.Now()-since)
				if c.Now()-since > 100*time.Millisecond {
					t.Errorf("%s: agreement %v after equal views, want at most 100ms", step.name, c.Now()-since)
				}
			}
		})
	}
}

func TestNoShardHasTwoOwnersInOneEpoch(t *testing.T) {
	testenv.Slow(t)
	for i := range *seeds {
		seed := testenv.Seed(i)
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			config := placement.Config{Shards: 32, Copies: 2}
			if seed%2 == 1 {
				config.Handover = 2 * time.Second
			}
			options := sim.Options{Nodes: 7, Seed: seed, Config: func(node int) hearsay.Config {
				return hearsay.Config{Zone: fmt.Sprint("z", node%3)}
			}}
			c := start(t, options, config, nil)
			for range 60 {
				nodes := c.Nodes()
				n := nodes[c.Rand().IntN(len(nodes))]
				switch c.Rand().IntN(8) {
				case 0:
					n.Crash()
				case 1, 2:
					n.Restart()
				case 3:
					n.Leave()
				case 4:
					n.Pause(time.Duration(c.Rand().IntN(10)) * time.Second)
				case 5:
					c.Split(nodes[:c.Rand().IntN(len(nodes))])
				case 6:
					c.Heal()
				case 7:
					_ = n.SetHealth(hearsay.Health(c.Rand().IntN(4))) // it fails if the node does not run
				}
				c.run(time.Duration(c.Rand().IntN(5000)) * time.Millisecond)
			}
			c.Heal()
			for _, n := range c.Nodes() {
				n.Start()
			}
			// The last change can be the return of a member, which waits for up to 8 minutes after several deaths.
			if err := c.Until(func() bool { return c.Agreed() && c.agrees() }, 10*time.Minute); err != nil {
				t.Fatal(err)
			}
			c.run(10 * time.Second)
			if !c.agrees() {
				t.Error("the nodes disagree 10 s after the last change")
			}
		})
	}
}

// services load each shard within a second, and drop it when they do not own it any more.
type services struct {
	cluster *cluster
	data    map[string]map[int]bool // the loaded shards, by node ID
}

func (s *services) changed(n *sim.Node, change placement.Change) {
	if s.cluster.Now() > 10*time.Second && change.Missing != 0 {
		s.cluster.t.Errorf("%d missing copies in %+v", change.Missing, change)
	}
	if s.data[n.ID()] == nil {
		s.data[n.ID()] = map[int]bool{}
	}
	switch {
	case !slices.Contains(change.To, n.ID()):
		delete(s.data[n.ID()], change.Shard)
	case !slices.Contains(change.From, n.ID()):
		n.After(time.Second, func() {
			s.data[n.ID()][change.Shard] = true
			s.cluster.shards[n.ID()].SetReady(change.Shard)
		})
	}
}

// check returns an error if the first owner of a shard has not loaded it.
func (s *services) check() error {
	if !s.cluster.agrees() {
		return nil
	}
	table := s.cluster.shards["n0"].Table()
	for shard := range table.Shards() {
		if owner := table.OwnersOf(shard)[0]; !s.data[owner][shard] {
			return fmt.Errorf("%s has not loaded shard %d", owner, shard)
		}
	}
	return nil
}

// isSettled reports whether a planned change may begin.
func (s *services) isSettled() bool {
	return s.cluster.agrees() && s.cluster.shards["n0"].Table().Settled()
}

func TestPreviousOwnerServesDuringHandover(t *testing.T) {
	testenv.Slow(t)
	for i := range 20 {
		copies, seed := 1+i%2, testenv.Seed(uint64(i))
		t.Run(fmt.Sprintf("%d copies, seed %d", copies, seed), func(t *testing.T) {
			s := &services{data: map[string]map[int]bool{}}
			s.cluster = start(t, sim.Options{Nodes: 3, Seed: seed}, placement.Config{Shards: 64, Copies: copies, Handover: time.Minute}, s.changed)
			c := s.cluster
			c.run(10 * time.Second)
			c.Always("the first owner has the data", s.check)
			c.Add("new").Start()
			c.until(func() bool { return len(s.data["new"]) >= 10 && s.isSettled() })
			if err := c.Node("n1").SetHealth(hearsay.HealthUnhealthy); err != nil {
				t.Fatal(err)
			}
			c.until(func() bool { return len(s.data["n1"]) == 0 && s.isSettled() })
			c.Node("n1").Leave()
			c.run(10 * time.Second)
		})
	}
}

func TestHandoverEndsAfterTimeLimit(t *testing.T) {
	c := start(t, sim.Options{Nodes: 1, Seed: testenv.Seed(0)}, placement.Config{Shards: 8, Handover: 20 * time.Second}, nil) // never calls SetReady
	c.run(25 * time.Second)
	c.Add("new").Start()
	owned := func() (first, total int) {
		for shard := range 8 {
			if at := slices.Index(c.shards["n0"].Table().OwnersOf(shard), "new"); at >= 0 {
				total++
				if at == 0 {
					first++
				}
			}
		}
		return first, total
	}
	c.run(15 * time.Second)
	if first, total := owned(); first != 0 || total == 0 {
		t.Errorf("before the limit, the new node is an owner of %d shards and the first owner of %d, want 0", total, first)
	}
	c.run(10 * time.Second)
	if first, total := owned(); first != total || total == 0 {
		t.Errorf("after the limit, the new node is the first owner of %d shards, want %d", first, total)
	}
}

// follow opens a placement, and calls changed for each change of its owners while the node runs.
func follow(n *sim.Node, config placement.Config, changed func(placement.Change)) (*placement.Shards, error) {
	shards, err := placement.Start(n, config)
	if err == nil {
		n.Go(func() {
			for change := range shards.Changes(context.Background()) {
				if n.Running() { // the last changes remove all owners
					changed(change)
				}
			}
		})
	}
	return shards, err
}
